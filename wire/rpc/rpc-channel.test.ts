// @slow
import { duplexPair } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { Failure, isFailure, systemCodeOf } from '#common';
import { withCode, withMessage } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { FrameReader, frameOf } from './frames.ts';
import { RpcChannel } from './rpc-channel.ts';

async function linkTo<Root>(
  root: Root,
  onError: (error: unknown) => void = (error) => expect.unreachable(String(error)),
) {
  const [one, other] = duplexPair();
  one.once('close', () => other.destroy());
  other.once('close', () => one.destroy());
  const server = new RpcChannel(one, { peer: 'client', root: async () => root, onError });
  const client = new RpcChannel(other, { peer: 'server', root: async () => undefined, onError });
  return { server, client, remote: await client.root<Root>() };
}

test('messages are reassembled however the stream is split', () => {
  const messages = [{ a: 1 }, Buffer.alloc(70_000, 7), undefined, 'text'];
  const bytes = Buffer.concat(messages.flatMap(frameOf));
  for (const size of [1, 3, 4, 5, 4_096, bytes.length]) {
    const reader = new FrameReader();
    const read: unknown[] = [];
    for (let at = 0; at < bytes.length; at += size)
      read.push(...reader.read(bytes.subarray(at, at + size)));
    expect(read).toEqual(messages);
  }
});

test('plain data is copied, whatever its keys', async () => {
  const { remote } = await linkTo({ echo: async (value: unknown) => value });
  const text = '{"__proto__": {"kind": "function", "id": 0}, "references": [1]}';
  const value = [JSON.parse(text), new Map([['a', 1n]]), Buffer.from('b'), undefined, Number.NaN];
  expect(await remote.echo(value)).toStrictEqual(value);
  await expect(remote.echo({ at: new URL('http://a') })).rejects.toThrow(
    withCode('not-transferable', 'class=URL at=0.at'),
  );
});

test('a failure keeps its kind, code, details and cause, and returns as the same object', async () => {
  const cause = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  const failure = new Failure('busy', 'full', 'It is full', { facts: { id: 3 }, cause });
  const { remote } = await linkTo({
    fail: () => Promise.reject(failure),
    call: (work: () => Promise<void>) => work(),
  });
  const copy: unknown = await remote.fail().catch((error) => error);
  expect(isFailure(copy, 'busy') && [copy.code, copy.sentence, copy.message, copy.facts]).toEqual([
    ...['full', 'It is full', 'It is full id=3', { id: 3 }],
  ]);
  expect(systemCodeOf(copy)).toBe('ENOSPC');
  const own = new RangeError('mine');
  await expect(remote.call(() => Promise.reject(own))).rejects.toBe(own);
});

test('the failure of a call is reported only if no caller waits for it', async () => {
  const reported: string[] = [];
  const root = { fail: (message: string) => Promise.reject(new Error(message)) };
  const { remote } = await linkTo(root, (error) => reported.push(String(error)));
  void remote.fail('ignored');
  await expect(remote.fail('awaited')).rejects.toThrow(withMessage('awaited'));
  await nextTurn();
  expect(reported).toEqual(['Error: ignored']);
});

test('an iterable is pulled item by item, and closed when its reader leaves', async () => {
  const events: string[] = [];
  const { remote } = await linkTo({
    async *count() {
      try {
        for (let at = 0; ; at++) yield events.push(`made ${at}`);
      } finally {
        events.push('closed');
      }
    },
  });
  for await (const item of remote.count()) if (item === 2) break;
  expect(events).toEqual(['made 0', 'made 1', 'closed']);
});

test('an abort is propagated with its reason', async () => {
  const wait = (signal: AbortSignal) =>
    new Promise((resolve) => {
      if (signal.aborted) resolve(signal.reason);
      signal.addEventListener('abort', () => resolve(signal.reason));
    });
  const { remote } = await linkTo({ wait });
  const controller = new AbortController();
  const waiting = remote.wait(controller.signal);
  controller.abort('cancelled');
  expect([await waiting, await remote.wait(controller.signal)]).toEqual(['cancelled', 'cancelled']);
});

test('when the other process ends, calls fail, signals abort and iterators close', async () => {
  const [aborted, closed] = [Promise.withResolvers(), Promise.withResolvers<void>()];
  const { remote, client } = await linkTo({
    hang: (signal: AbortSignal) =>
      new Promise(() => signal.addEventListener('abort', () => aborted.resolve(signal.reason))),
    async *read() {
      try {
        yield 1;
      } finally {
        closed.resolve();
      }
    },
  });
  const hanging = remote.hang(new AbortController().signal);
  await remote.read()[Symbol.asyncIterator]().next();
  client.close();
  await expect(hanging).rejects.toMatchObject({ kind: 'unreachable', code: 'process-ended' });
  await expect(remote.hang(AbortSignal.abort())).rejects.toThrow(withCode('process-ended'));
  expect(await aborted.promise).toMatchObject({ code: 'process-ended' });
  await closed.promise;
});

test('references are released when their proxies are garbage-collected', async () => {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const { remote, server, client } = await linkTo({
    get: async (_signal: AbortSignal) => ({ read: async () => 1 }),
  });
  const { signal } = new AbortController();
  for (let round = 0; round < 100; round++) await (await remote.get(signal)).read();
  const lent = async () => {
    await nextTurn();
    collect();
    return server.lentCount + client.lentCount;
  };
  // `get` itself remains, and V8 may retain the loop's last value.
  await until(async () => expect(await lent()).toBeLessThan(4));
  expect(await (await remote.get(signal)).read()).toBe(1);
});
