import { duplexPair } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import { silentLogger, systemClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { serveCalls } from '#wire';
import type { Membership } from '../membership.ts';
import { abilities, version } from '../version.ts';
import { Links } from './links.ts';

const devices = [{ id: 0, region: 1, zone: 1, ip: '10.0.0.1', port: 1, device: 'd1', weight: 1 }];
const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));

test('an API node that does not say what it can is older than all that was added since', async () => {
  const map = { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] };
  const links = new Links({ map } as unknown as Membership, silentLogger);
  const parts = { clock: systemClock, log: silentLogger };
  const connect = async (name: string, more: object) => {
    const [ours, theirs] = duplexPair();
    const hello = async () => ({ name, role: 'front', version, ...more });
    serveCalls(theirs, { hello, map: async () => ({ epoch: 1 }) }, parts);
    const getPeerCertificate = () => ({ subject: { CN: name }, raw: Buffer.alloc(0) });
    await links.welcome(Object.assign(ours, { getPeerCertificate }) as unknown as TLSSocket);
  };
  await connect('old', {});
  await connect('new', { abilities });
  expect(links.apiNodesWithout('container-shards')).toEqual(['old']);
  await connect('old', { abilities });
  expect(links.apiNodesWithout('container-shards')).toEqual([]);
  links.close();
});

test('a node that knows a newer map than the controller is a problem, and what to do is said', async () => {
  const map = { clusterId: 'some-cluster', epoch: 3, ring, nodes: [] };
  const links = new Links({ map } as unknown as Membership, silentLogger);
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

test('epochs wait for every storage node, and then keep earlier releases out', async () => {
  const map = { clusterId: 'some-cluster', epoch: 1, ring, nodes: [{ name: 'disks' }] };
  const links = new Links({ map } as unknown as Membership, silentLogger);
  const connect = async (more: object) => {
    const [ours, theirs] = duplexPair();
    const hello = async () => ({ name: 'disks', role: 'storage', version, ...more });
    serveCalls(
      theirs,
      { hello, map: async () => ({ epoch: 1 }) },
      { clock: systemClock, log: silentLogger },
    );
    const getPeerCertificate = () => ({ subject: { CN: 'disks' }, raw: Buffer.alloc(0) });
    await links.welcome(Object.assign(ours, { getPeerCertificate }) as unknown as TLSSocket);
    return links.nodesWithout('container-epochs');
  };
  expect(links.nodesWithout('container-epochs')).toBeUndefined();
  expect(await connect({})).toEqual(['disks']);
  expect(await connect({ abilities })).toEqual([]);
  links.needsEpochs = () => true;
  await expect(connect({})).rejects.toThrow('disks: its release cannot store the row epochs');
  links.close();
});
