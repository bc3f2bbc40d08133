/** A fixed exchange between two members, with every kind of message except `release`. */
import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import type { Failure } from '#common';
import type { RpcChannel } from '#wire/rpc/rpc-channel';

/** The classes of the release under test. */
interface Implementation {
  readonly Link: typeof RpcChannel;
  readonly Failure: typeof Failure;
}

/** Returns all bytes that each side sent. */
export async function converse({ Link, Failure }: Implementation) {
  const sent = { caller: [] as Buffer[], member: [] as Buffer[] };
  const [near, far] = duplexPair();
  far.on('data', (chunk: Buffer) => sent.caller.push(chunk));
  near.on('data', (chunk: Buffer) => sent.member.push(chunk));
  const failure = new Failure('missing', 'no-such-node', 'No such node', { facts: { name: 'b' } });
  failure.stack = 'stack';
  const methods = {
    echo: async (value: unknown) => value,
    callBack: (callback: (count: number) => Promise<number>) => callback(1),
    list: async function* () {
      yield Buffer.from('first');
      yield Buffer.from('second');
    },
    wait: async (signal: AbortSignal) => {
      if (!signal.aborted) await once(signal, 'abort');
      return signal.reason;
    },
    fail: () => Promise.reject(failure),
  };
  const served = {
    heartbeat: async () => ({ isMember: true, epoch: 7, version: '0.1.0', abilities: ['a'] }),
    call: async (_service: string, method: keyof typeof methods, args: unknown[]) =>
      (await Reflect.apply(methods[method], methods, args)) as unknown,
  };
  const errors: unknown[] = [];
  const options = { peer: 'peer', onError: (error: unknown) => errors.push(error) };
  new Link(far, { ...options, root: async () => served });
  const link = new Link(near, { ...options, root: async () => undefined });

  const root = await link.root<typeof served>();
  const call = async (method: keyof typeof methods, ...args: unknown[]) =>
    await root.call('sample', method, args);
  await root.heartbeat();
  await call('echo', { bytes: Buffer.of(1, 2), map: new Map([['k', 1n]]), at: new Date(0) });
  await call('echo', () => undefined);
  await call('callBack', async (count: number) => count + 1);
  for await (const _item of (await call('list')) as AsyncIterable<Buffer>) break;
  const stop = new AbortController();
  const waiting = call('wait', stop.signal);
  stop.abort('stopped');
  await waiting;
  await call('wait', stop.signal);
  const thrown = await call('fail').catch((error: unknown) => error);
  link.close();
  return { caller: Buffer.concat(sent.caller), member: Buffer.concat(sent.member), thrown, errors };
}
