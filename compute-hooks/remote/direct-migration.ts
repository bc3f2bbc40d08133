/** Live migration between members, with memory sent directly instead of via the controller. */

import type { Duplex } from 'node:stream';
import { Type } from 'typebox';
import { joinStreams } from '#common';
import type { CallHandler, RpcClient } from '#wire';
import type { GuestSpec, Hypervisor, TransferOptions } from '../drivers/driver.ts';
import { Receive } from './serve-hypervisor.ts';
import { encodeSpec, ProgressShape, read, specOf } from './shapes.ts';

export interface DirectMigration {
  readonly member: string;
  expect(spec: GuestSpec, before: { readonly console: Buffer }): Promise<void>;
  send(id: string, to: DirectMigration, sending: TransferOptions): Promise<void>;
}

export const directMigration = (client: RpcClient, member: string): DirectMigration => ({
  member,
  expect: async (spec, { console }) => {
    await client.call('expect-memory', {
      spec: encodeSpec(spec),
      console: console.toString('base64'),
    });
  },
  send: async (id, to, { signal, progress }) => {
    const news = (now: unknown): void => progress(read(ProgressShape, now));
    await client.call('send-memory', { id, member: to.member }, { signal, news });
  },
});

/** Streams between members, each for one server. */
export interface MemoryStreams {
  connect(member: string, serverId: string): Promise<Duplex>;
  accept(take: (stream: Duplex, serverId: string) => void): void;
}

const Send = Type.Object({ id: Type.String(), member: Type.String() });

export function directMigrationCalls(
  driver: Hypervisor,
  streams: MemoryStreams,
): Readonly<Record<string, CallHandler>> {
  const expected = new Map<string, Duplex>();
  streams.accept((stream, id) => {
    const guest = expected.get(id);
    expected.delete(id);
    if (guest === undefined) stream.destroy();
    else joinStreams(stream, guest);
  });
  return {
    'expect-memory': async (args) => {
      const requested = read(Receive, args);
      const spec = specOf(requested.spec);
      const guest = await driver.receive(spec, {
        console: Buffer.from(requested.console, 'base64'),
      });
      expected.set(spec.id, guest);
      // It closes when a rollback removes the guest. The call `received` reports failures.
      guest.on('error', () => guest.destroy()).resume();
      guest.once('close', () => expected.get(spec.id) === guest && expected.delete(spec.id));
    },
    'send-memory': async (args, { signal, tell }) => {
      const { id, member } = read(Send, args);
      const stream = await streams.connect(member, id);
      await driver.send(id, stream.resume(), { signal, progress: tell }).catch((error: unknown) => {
        stream.destroy();
        throw error;
      });
    },
  };
}
