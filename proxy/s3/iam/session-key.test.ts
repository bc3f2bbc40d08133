import { expect, onTestFinished, test } from 'vitest';
import { startS3TestServer } from '../testing/s3-test-server.ts';
import { send } from '../testing/signed-client.ts';

test('a new session key ends the sessions from before', async () => {
  let sessionKey: string | undefined;
  const world = await startS3TestServer({ sessionKey: () => sessionKey });
  onTestFinished(() => world.close());
  const startSession = async () => {
    const answer = await send(world, {
      method: 'POST',
      path: '/',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: 'Version=2011-06-15&Action=GetSessionToken',
    });
    const text = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(answer.text)?.[1] ?? '';
    const key = { accessKey: text('AccessKeyId'), secret: text('SecretAccessKey') };
    const headers = { 'x-amz-security-token': text('SessionToken') };
    return async () =>
      (await send(world, { path: '/', key: { ...key, project: 'blue' }, headers })).status;
  };
  for (const next of ['first', 'second']) {
    const status = await startSession();
    expect(await status()).toBe(200);
    sessionKey = next;
    expect(await status()).toBe(400);
  }
});
