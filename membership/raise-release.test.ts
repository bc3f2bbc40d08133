import { expect, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { decodeMap, encodeMap } from './cluster-map.ts';
import { admitsOnly, mapMismatch } from './map-release.ts';
import { Membership } from './membership.ts';
import { raiseReleaseMin } from './raise-release.ts';

const devices = [{ id: 0, region: 1, zone: 1, ip: '10.0.0.1', port: 1, device: 'd1', weight: 1 }];
const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 1, overload: 0, devices }));

function start(isFollower: boolean) {
  const clock = new VirtualClock();
  const membership = new Membership({
    ...{ clock, isFollower, log: silentLogger, local: new Map() },
    map: { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] },
    saveMap: () => undefined,
    connect: () => expect.fail('there are no nodes'),
  });
  const raising = raiseReleaseMin(membership, '0.8.0', new AbortController().signal);
  return { clock, membership, raising };
}

test('the map refuses release 0.7 only once every machine is known to run 0.8', async () => {
  const { clock, membership, raising } = start(false);
  let other = '';
  membership.peerReleases.push(() => ['0.8.0', other]);
  for (other of ['', '0.7.0']) {
    await clock.advance(60_000);
    expect(admitsOnly(membership.map, '0.8.0')).toBe(false);
    expect(mapMismatch(membership.map, 'Node n1', '0.7.0')).toBeUndefined();
  }
  other = '0.8.1';
  await clock.advance(60_000);
  await raising;
  const stored = encodeMap(membership.map);
  expect(stored).toMatchObject({ version: 2, epoch: 2, releaseMin: '0.8.0' });
  const map = decodeMap(stored, 'the test');
  expect(admitsOnly(map, '0.8.0')).toBe(true);
  expect(mapMismatch(map, 'Node n1', '0.7.0')).toMatchObject({ code: 'other-version' });
  expect(mapMismatch(map, 'Node n1', '0.8.0')).toBeUndefined();
});

test('a follower waits for the map of its controller', async () => {
  const { clock, membership, raising } = start(true);
  await clock.advance(60_000);
  expect(membership.map.epoch).toBe(1);
  await membership.adopt({ ...membership.map, epoch: 2, releaseMin: '0.8.0' });
  await clock.advance(60_000);
  await raising;
  expect(membership.map.epoch).toBe(2);
});
