/** IAM users, roles and sessions are valid only while their project is. */
import { expect, test } from 'vitest';
import { startS3TestServer } from '../testing/s3-test-server.ts';
import { send } from '../testing/signed-client.ts';

test('IAM credentials become invalid as soon as their project is disabled or deleted', async () => {
  let open = true;
  let revoked = () => {};
  const world = await startS3TestServer({
    authenticator: {
      isProjectOpen: async () => open,
      onRevoked: (listener) => {
        const before = revoked;
        revoked = () => {
          before();
          listener();
        };
        return () => undefined;
      },
    },
  });
  try {
    const ask = async (parameters: Record<string, string>, key = {}) => {
      const answer = await send(world, {
        method: 'POST',
        path: '/',
        headers: { 'content-type': 'application/x-www-form-urlencoded' },
        body: new URLSearchParams({ Version: '2010-05-08', ...parameters }).toString(),
        ...key,
      });
      const text = (name: string) =>
        new RegExp(`<${name}>(.*?)</${name}>`).exec(answer.text)?.[1] ?? '';
      return { status: answer.status, text };
    };
    const PolicyDocument = JSON.stringify({
      Version: '2012-10-17',
      Statement: { Effect: 'Allow', Action: '*', Resource: '*' },
    });
    const AssumeRolePolicyDocument = JSON.stringify({
      Version: '2012-10-17',
      Statement: { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' },
    });
    await ask({ Action: 'CreateUser', UserName: 'ivy' });
    await ask({ Action: 'PutUserPolicy', UserName: 'ivy', PolicyName: 'all', PolicyDocument });
    await ask({ Action: 'CreateRole', RoleName: 'r', AssumeRolePolicyDocument });
    await ask({ Action: 'PutRolePolicy', RoleName: 'r', PolicyName: 'all', PolicyDocument });
    const created = await ask({ Action: 'CreateAccessKey', UserName: 'ivy' });
    const ivy = {
      accessKey: created.text('AccessKeyId'),
      secret: created.text('SecretAccessKey'),
      project: 'blue',
    };
    const assume = { Action: 'AssumeRole', RoleArn: 'arn:aws:iam::blue:role/r' };
    const session = await ask({ ...assume, RoleSessionName: 'one' });
    const role = {
      accessKey: session.text('AccessKeyId'),
      secret: session.text('SecretAccessKey'),
      project: 'blue',
    };
    const headers = { 'x-amz-security-token': session.text('SessionToken') };
    await send(world, { method: 'PUT', path: '/bucket' });
    const statuses = async () => [
      (await send(world, { path: '/bucket', key: ivy })).status,
      (await send(world, { path: '/bucket', key: role, headers })).status,
      // The caller's Keystone key is still valid, but the role is not.
      (await ask({ ...assume, RoleSessionName: 'two' })).status,
    ];
    expect(await statuses()).toEqual([200, 200, 200]);
    open = false;
    revoked();
    expect(await statuses()).toEqual([403, 400, 403]);
    open = true;
    revoked();
    expect(await statuses()).toEqual([200, 200, 200]);
  } finally {
    await world.close();
  }
});
