/** A request that a rate limit slows down keeps its client waiting, in a way that it accepts. */
// @slow
import { hash } from 'node:crypto';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { type Clock, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { withRates } from '#objects';
import { startS3TestServer } from './s3/testing/s3-test-server.ts';
import { Silence } from './silence.ts';

const speed = 40;
const fastMs = () => systemClock.monotonicMs() * speed;
/** Durations pass faster. */
const clock: Clock = Object.assign(Object.create(systemClock), {
  monotonicMs: fastMs,
  after: (ms: number, run: () => void) => systemClock.after(ms / speed, run),
  sleep: (ms: number, signal?: AbortSignal) => systemClock.sleep(ms / speed, signal),
});

const keys = 60;
const deletion = `<Delete>${'<Object><Key>a</Key></Object>'.repeat(keys)}</Delete>`;
const names = Array.from({ length: keys }, (_, at) => `${at}`);
const manifest = JSON.stringify(names.map((name) => ({ path: `/files/${name}` })));

const boto = 'Boto3/1.40.0 ua/2.1 Botocore/1.40.0';

/** One request a second. */
async function startLimited() {
  const world = await startS3TestServer({ clock });
  onTestFinished(() => world.close());
  const container = await world.objects.containers
    .create({ account: 'AUTH_blue', name: 'files', globalName: true })
    .then(() => world.objects.containers.open('AUTH_blue', 'files'));
  for (const name of names)
    await world.objects.objects.put({
      container,
      name,
      body: Buffer.from('x'),
      contentType: 'a/b',
    });
  await world.objects.accounts.update('AUTH_blue', ({ system }) => ({
    system: withRates(system, { requests: 1 }),
  }));
  await world.objects.accounts.peek('AUTH_blue');
  return world;
}

test.each([
  ['POST /files?delete', deletion, /^HTTP\/1.1 200 .*<\/DeleteResult>/s],
  ['GET /files?list-type=2&metadata=true', '', /^HTTP\/1.1 200 .*<\/ListBucketResult>/s],
  [
    'PUT /v1/AUTH_blue/files/all?multipart-manifest=put',
    manifest,
    /^(HTTP\/1.1 100 Continue\r\n\r\n)+HTTP\/1.1 201/,
  ],
])('%s answers before its work is done', async (line, body, expected) => {
  const world = await startLimited();
  const port = line.includes('/v1/') ? Number(new URL(world.swift).port) : world.port;
  let text = '';
  const socket = connect(port, '127.0.0.1').on('data', (data) => {
    text += data;
  });
  const md5 = hash('md5', body, 'base64');
  socket.write(
    `${line} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nUser-Agent: ${boto}\r\nX-Auth-Token: token-blue\r\nContent-MD5: ${md5}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  await until(() => socket.closed);
  expect(text).toMatch(expected);
  if (port === world.port) expect(text).toMatch(/transfer-encoding: chunked/i);
});

test('undici, which refuses an interim response, gets only the final one', async () => {
  const { swift } = await startLimited();
  const put = { method: 'PUT', headers: { 'x-auth-token': 'token-blue' }, body: manifest };
  expect((await fetch(`${swift}/AUTH_blue/files/all?multipart-manifest=put`, put)).status).toBe(
    201,
  );
});

test.each([
  ['a client that waits', {}, () => 0, 4],
  ['a client that still sends', {}, (second: number) => Math.floor(second / 20), 0],
  ['the AWS CLI', { 'user-agent': 'aws-cli/2.31.0 ua/2.1' }, () => 0, 4],
  ['another client', { 'user-agent': 'node' }, () => 0, 0],
  ['a reverse proxy', { 'x-forwarded-for': '192.0.2.1' }, () => 0, 0],
])('interim responses in 100 s to %s', (_, headers, takenAt, expected) => {
  const body = { takenBytes: 0 };
  let count = 0;
  const silence = new Silence(
    { headers: { 'user-agent': boto, ...headers }, body },
    { sendInterim: () => void count++ },
  );
  for (let second = 0; second <= 100; second++) {
    body.takenBytes = takenAt(second);
    silence.check(1000 * second);
  }
  expect(count).toBe(expected);
});
