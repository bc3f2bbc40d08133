import { duplexPair } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import { noObservers, silentLogger, systemClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { serveCalls } from '#wire';
import type { Membership } from '../membership.ts';
import { version } from '../version.ts';
import { NodeSessions } from './node-sessions.ts';

const devices = [{ id: 0, region: 1, zone: 1, ip: '10.0.0.1', port: 1, device: 'd1', weight: 1 }];
const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));

const early = { version: '0.1.0' };

function controller() {
  const map = { clusterId: 'some-cluster', epoch: 1, ring, nodes: [{ name: 'disks' }] };
  const change = async () => void map.epoch++;
  const links = new NodeSessions(
    { map, change, clock: systemClock } as unknown as Membership,
    silentLogger,
    noObservers,
  );
  const connect = async (name: string, role: string, program: object) => {
    const [ours, theirs] = duplexPair();
    const hello = async () => ({ name, role, ...program });
    const parts = { clock: systemClock, log: silentLogger };
    serveCalls(theirs, { hello, map: async () => ({ epoch: map.epoch }) }, parts);
    const getPeerCertificate = () => ({ subject: { CN: name }, raw: Buffer.alloc(0) });
    await links.welcome(Object.assign(ours, { getPeerCertificate }) as unknown as TLSSocket);
  };
  return { map, links, connect };
}

test('a storage node two releases behind is refused with instructions until it is upgraded', async () => {
  const { links, connect } = controller();
  await connect('disks', 'storage', early);
  expect(links.find('disks')).toBeUndefined();
  expect(links.whyRefused('disks')).toMatch(/^Node disks runs release 0.3 .* Stop all machines/);
  expect(links.problems()).toEqual([links.whyRefused('disks')]);
  await connect('disks', 'storage', { version });
  expect(links.find('disks')).toBeDefined();
  expect(links.problems()).toEqual([]);
  links.close();
});

test('a refused API node makes the controller raise the map epoch once', async () => {
  const { map, links, connect } = controller();
  await connect('api-2', 'front', early);
  await connect('api-2', 'front', early);
  expect([links.find('api-2'), map.epoch]).toEqual([undefined, 2]);
  links.close();
});

test('a node of the previous release is accepted', async () => {
  const { links, connect } = controller();
  await connect('disks', 'storage', { version: '0.7.0' });
  expect(links.find('disks')).toBeDefined();
  links.close();
});

test('the release of a storage node is unknown until it connects', async () => {
  const { links, connect } = controller();
  expect(links.releases()).toEqual(['']);
  await connect('disks', 'storage', { version: '0.7.0' });
  await connect('api-2', 'front', { version });
  expect(links.releases()).toEqual(['0.7.0', version]);
  links.close();
});

test('a node with a newer map than the controller is reported, with a remedy', async () => {
  const map = { clusterId: 'some-cluster', epoch: 3, ring, nodes: [] };
  const links = new NodeSessions(
    { map, clock: systemClock } as unknown as Membership,
    silentLogger,
    noObservers,
  );
  const parts = { clock: systemClock, log: silentLogger };
  for (const [name, epoch] of [
    ['even', 3],
    ['ahead', 9],
  ] as const) {
    const [ours, theirs] = duplexPair();
    const hello = async () => ({ name, role: 'front', version });
    serveCalls(theirs, { hello, map: async () => ({ epoch }) }, parts);
    const getPeerCertificate = () => ({ subject: { CN: name }, raw: Buffer.alloc(0) });
    await links.welcome(Object.assign(ours, { getPeerCertificate }) as unknown as TLSSocket);
  }
  expect(links.problems()).toEqual([expect.stringContaining('ahead uses a newer ring (9)')]);
  links.close();
});
