/** Objects and volumes on six memory devices, whose blobs a test can destroy, with a verifier. */

import { createVolumes, VolumeContents } from '#block-gateway';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  silentLogger,
  systemClock,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import { type CopySource, createObjectService, objectSettings } from '#objects';
import { clusterSettings, createCluster } from '#quorum';
import type { BlobKey } from '#wire';
import { compressSync, smallSettings } from '../../../block-gateway/testing/engine-fixture.ts';
import { testKeys } from '../../../block-gateway/testing/volumes-fixture.ts';
import { memoryCursors } from '../../devices/cursor.ts';
import { ReplicatorFixture, salt } from '../../devices/testing/world.ts';
import type { Finding } from '../findings.ts';
import { remainingPlacement } from '../remains.ts';
import type { RepairSources } from '../repair/repairer.ts';
import { Verifier, type VerifierParts, type VerifyRequest } from '../verifier.ts';

export const blobBytes = 65_536;

export async function verifiedStore({ compresses = false } = {}) {
  const world = new ReplicatorFixture({ devices: 6 });
  const { random, devices, hasher, ring } = world;
  const cluster = world.cluster();
  const shared = {
    clock: systemClock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const sizes = { inlineBytesMax: 1000, blobBytesMax: blobBytes, bodyBufferBytes: blobBytes };
  const objects = createObjectService({
    ...shared,
    ...cluster,
    settings: settingsWith(objectSettings, {
      ...sizes,
      partBytesMin: 100,
      erasurePolicies: 'cold=4+2',
    }),
    deviceCount: () => 6,
    allReadCompressed: () => compresses,
    soleCoordinator: true,
  });
  const startGateway = () =>
    createVolumes({
      ...shared,
      ...cluster,
      disk: new MemoryDisk(),
      folder: '/log',
      settings: smallSettings,
      metrics: createMetrics(),
      gateway: 'gateway-1',
      keys: testKeys,
      compress: compressSync,
    });
  let volumes = await startGateway();
  const clock = new VirtualClock();
  const suspicions: string[] = [];
  const sources: { versions: CopySource[]; volumes: RepairSources['volumes'] } = {
    versions: [],
    volumes: async () => [],
  };
  const parts: VerifierParts = {
    membership: { view: ring, devices },
    cluster,
    objects,
    openRemains: (isLeft) =>
      createCluster({
        ...{ ...shared, devices, salt, coordinator: 99, metrics: createMetrics() },
        ring: remainingPlacement(ring, isLeft),
        settings: defaultsOf(clusterSettings),
      }),
    readVolumes: (store) => new VolumeContents(store),
    hasher,
    names: {
      project: async (id) => id,
      images: async () => new Map([['content', { id: 'image-1', name: 'debian' }]]),
    },
    holdBucket: 'volumes',
    // Its time passes only when a test says so, and it waits for nothing.
    clock: Object.assign(clock, { sleep: async () => {} }),
    settings: { enabled: true, irreparableMax: 1000, callTimeoutMs: 1e12, settleMs: 0 },
    openSources: async () => sources,
    cursors: memoryCursors(),
    program: 'one',
    ringName: () => 'ring',
    suspicions: () => suspicions,
    raiseSuspicion: () => suspicions.push('raised'),
    isPaused: () => false,
  };
  const verifier = await Verifier.open(parts);
  const stored = async () => {
    const all = await Promise.all(world.memories.map((one) => one.listBlobs({ limit: 10_000 })));
    return all.flatMap((blobs, device) => blobs.map((key: BlobKey) => ({ device, key })));
  };
  return {
    ...{ world, cluster, objects, clock, parts, verifier, suspicions, sources },
    get volumes() {
      return volumes;
    },
    /** Stores the segments and a checkpoint of each open volume. */
    restartGateway: async () => {
      await volumes.close();
      volumes = await startGateway();
    },
    /** The replicas and fragments that `write` adds, by blob. */
    added: async (write: () => Promise<unknown>) => {
      const before = new Set((await stored()).map(({ key }) => key.id));
      await write();
      const fresh = (await stored()).filter(({ key }) => !before.has(key.id));
      return [...Map.groupBy(fresh, ({ key }) => key.id.slice(0, 32)).values()];
    },
    destroy: async (copies: readonly { readonly device: number; readonly key: BlobKey }[] = []) => {
      for (const { device, key } of copies) await world.memory(device).deleteBlob(key);
    },
    verify: async (request: VerifyRequest = {}, by = verifier) => {
      const findings: Finding[] = [];
      for (let after: VerifyRequest['after']; ;) {
        const page = await by.verify({ ...request, after }, () => {});
        findings.push(...page.findings);
        after = page.next;
        const names = findings.map(
          ({ state, what }) => `${state}: ${what.replace(/ of project p$/, '')}`,
        );
        if (after === undefined) return { findings, names: names.sort(), counts: page.counts };
      }
    },
    close: async () => {
      world.away.clear();
      await volumes.close();
      await objects.close();
      await cluster.close();
    },
  };
}

export type VerifiedStore = Awaited<ReturnType<typeof verifiedStore>>;
