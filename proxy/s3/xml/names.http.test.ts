/** A name that Swift allows and XML cannot carry does not break the lists of the others. */
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { startS3TestServer } from '../testing/s3-test-server.ts';
import { send, texts } from '../testing/signed-client.ts';
import { isXmlText, label } from './write.ts';

test('such a container is only in the lists that are not XML', async () => {
  const world = await startS3TestServer();
  onTestFinished(() => world.close());
  const swift = (method: string, path: string) =>
    fetch(`${world.swift}/AUTH_blue${path}`, { method, headers: { 'x-auth-token': 'token-blue' } });
  for (const name of ['%1B%5B32m', '%EF%BF%BF', 'plain', 'with%09tab'])
    expect((await swift('PUT', `/${name}`)).status).toBe(201);
  expect(texts(await send(world, { path: '/' }), 'Name')).toEqual(['plain', 'with\ttab']);
  const first = await send(world, { path: '/?max-buckets=1' });
  expect([texts(first, 'Name'), texts(first, 'ContinuationToken').length]).toEqual([[], 1]);
  const xml = await (await swift('GET', '?format=xml')).text();
  expect([isXmlText(xml), xml.match(/<name>/g)?.length]).toEqual([true, 2]);
  expect(await (await swift('GET', '?format=json')).json()).toHaveLength(4);
});

test('an error about such a key can be parsed', async () => {
  const world = await startS3TestServer();
  onTestFinished(() => world.close());
  await send(world, { method: 'PUT', path: '/files' });
  const answer = await send(world, { path: '/files/a%1Bb' });
  expect([texts(answer, 'Code'), texts(answer, 'Key')]).toEqual([['NoSuchKey'], ['a\ufffdb']]);
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const ofIam = await send(world, { method: 'POST', path: '/', headers, body: 'Action=a%1Bb' });
  expect(texts(ofIam, 'Message')).toEqual([expect.stringContaining('a\ufffdb')]);
});

test('a label has a replacement for each forbidden character', () => {
  expect(label('A', '\x1b<\u{1f600}\ud800')).toBe('<A>\ufffd&lt;\u{1f600}\ufffd</A>');
});
