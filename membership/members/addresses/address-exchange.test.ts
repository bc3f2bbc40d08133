import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { noObservers, silentLogger, VirtualClock } from '#common';
import type { MemberCore } from '../member-core.ts';
import { AddressExchange } from './address-exchange.ts';
import type { Beacon } from './link-beacon.ts';

test("a flood of beacons opens few connections, and does not displace a member's hint", async () => {
  const clock = new VirtualClock();
  const [self, linked, missing] = ['a', 'b', 'c'].map((name) => {
    return { name, id: name, host: name, portBase: 8080 };
  });
  const others = new Map([
    ['b', { member: linked, last: {} }],
    ['c', { member: missing, last: undefined }],
  ]);
  const core = {
    clock,
    log: silentLogger,
    observers: noObservers,
    settings: { memberTimeoutMs: 60_000 },
    reports: { add: () => {} },
    mesh: { self, others, list: () => [self, linked, missing], accept: () => {} },
  } as unknown as MemberCore;
  let forged = 0;
  const beacon: Beacon = {
    announce: async (onHeard) => {
      for (let at = 0; at < 100; at++) onHeard('c', { host: `forged-${forged++}`, portBase: 8080 });
    },
    close: () => {},
  };
  const dialed: string[] = [];
  const statement = { own: linked, others: { c: { host: 'moved', portBase: 8080 } } };
  const dial = async ({ host }: { readonly host: string }) => {
    dialed.push(host);
    if (host !== 'b') return new Promise<never>(() => {});
    const socket = new PassThrough();
    socket.write(`${JSON.stringify(statement)}\n`);
    return socket;
  };
  const opened = new AsyncDisposableStack();
  new AddressExchange(core, { dial }, beacon).start(opened);
  await clock.advance(20_000);
  await opened.disposeAsync();
  expect(forged).toBeGreaterThan(100);
  expect(dialed.filter((host) => host.startsWith('forged'))).toHaveLength(64);
  expect(dialed).toContain('moved');
});
