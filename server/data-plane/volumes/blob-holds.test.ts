/** The buckets of pins and images that an earlier release left are protected at the next start. */
import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, Failure, seededRandom, silentLogger, Undo, VirtualClock } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import type { Membership } from '#membership/membership';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { markInternalContainers } from './blob-holds.ts';

test.for([
  ['untouched', {}, undefined],
  ['converted', { policy: 'ec-2-1' }, 5],
  ['given a rule', { system: { 's3-lifecycle': '{}' } }, 5],
] as const)('pins that were %s, once the control plane answers', async ([, how, lossEpoch]) => {
  const context = { clock: new VirtualClock(), log: silentLogger };
  const objects = createObjectService({
    ...{ ...createMemoryCluster(seededRandom(1)), ...context, random: seededRandom(2) },
    ...{ settings: defaultsOf(objectSettings), deviceCount: () => 3 },
  });
  onTestFinished(() => objects.close());
  await objects.containers.create({ account: 'AUTH_s', name: 'volumes', ...how });
  await objects.containers.create({ account: 'AUTH_s', name: 'images' });
  const fake = {
    map: { epoch: 4 } as ClusterMap,
    change: async (by: (map: ClusterMap) => ClusterMap) => {
      fake.map = by(fake.map);
    },
  };
  const membership = fake as unknown as Membership;
  const serviceProject = async () => {
    if (context.clock.monotonicMs() < 5_000) throw new Failure('busy', 'starting', 'Not yet');
    return 's';
  };
  markInternalContainers({ objects, membership, serviceProject }, context, new Undo());
  await context.clock.advance(60_000);
  for (const name of ['volumes', 'images'])
    expect((await objects.containers.open('AUTH_s', name)).system).toHaveProperty('internal');
  expect(membership.map.lossEpoch).toBe(lossEpoch);
});
