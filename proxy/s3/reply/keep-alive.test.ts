/** A slow copy sends whitespace, and a fast one its usual response. */

import { expect, test } from 'vitest';
import { Failure, silentLogger, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import type { S3Reply, S3Request } from '../request/request.ts';
import { declaration, s3Document } from '../xml/write.ts';
import { keepingAlive } from './keep-alive.ts';
import { xmlReply } from './reply.ts';

const request = { head: { path: '/b/k' }, requestId: 'r', hostId: 'h' } as S3Request;
const result = xmlReply(200, s3Document('CopyObjectResult', ''), { late: '1' });

async function copyFor(ms: number, end: () => S3Reply) {
  const clock = new VirtualClock();
  const work = new Promise<void>((resolve) => clock.after(ms, resolve)).then(end);
  const receiving = keepingAlive(request, { clock, log: silentLogger }, { early: '1' }, work).then(
    async ({ body, ...head }) => {
      let text = '';
      for await (const piece of body ?? []) text += piece;
      return { ...head, text };
    },
  );
  await clock.advance(ms);
  return await receiving;
}

test('a fast copy is answered with all its headers', async () => {
  expect(await copyFor(19_000, () => result)).toMatchObject({ headers: { late: '1' } });
});

test('a slow copy sends whitespace between the declaration and the result', async () => {
  const { status, headers, text } = await copyFor(55_000, () => result);
  expect([status, headers.early]).toEqual([200, '1']);
  expect(text).toBe(String(result.body).replace(declaration, `${declaration}   `));
});

test('a late failure is an error document with the status 200', async () => {
  const { status, text } = await copyFor(25_000, () => {
    throw new Failure('unreachable', 'no-quorum', 'Down');
  });
  expect([status, text]).toEqual([200, expect.stringContaining('<Error><Code>SlowDown</Code>')]);
});

test('a late failure aborts a response whose clients expect no error document', async () => {
  const clock = new VirtualClock();
  const work = clock.sleep(25_000).then(() => {
    throw new Failure('unreachable', 'no-quorum', 'Down');
  });
  const reply = keepingAlive(request, { clock, log: silentLogger }, 'no error document', work);
  const receiving = reply.then(({ body }) => Array.fromAsync(body as AsyncIterable<Buffer>));
  await Promise.all([
    expect(receiving).rejects.toThrow(withCode('no-quorum')),
    clock.advance(25_000),
  ]);
});
