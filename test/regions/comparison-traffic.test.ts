/**
 * The traffic of `pileus region verify` for a large bucket. Two regions of one device each run in
 * this process, and a relay counts the TCP payload of their link, with TLS, HTTP/2 and heartbeats.
 *
 * Size: PILEUS_TEST_OBJECTS (1000000).
 */
// @covers replicator/regions/buckets
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import * as net from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { assert, createMetrics, defaultsOf, systemNet, unlimitedMemory } from '#common';
import { until } from '#common/testing/until';
import { ownRelease } from '#membership/version';
import { createObjectService, objectSettings } from '#objects';
import { clusterSettings, createCluster, fixedPlacement, KeyHasher } from '#quorum';
import { feedReplication } from '#replicator/feed/lazy-replication';
import { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';
import type { BucketCalls } from '#replicator/regions/buckets/bucket-calls';
import { tlsTransport } from '#replicator/regions/link/tls-transport';
import { openLinkEndpoint } from '#replicator/regions/link-endpoint';
import type { Regions } from '#replicator/regions/region-interfaces';
import { withoutControlPlane } from '../sim/regions/link-host.ts';
import { scratchFolder } from '../support/cloud.ts';
import { openStore, shared } from './disk-store.ts';

const count = Number(process.env.PILEUS_TEST_OBJECTS ?? 1_000_000);
const bucket = { account: 'AUTH_a', name: 'photos' };
const loadedAtOnce = 512;
const idleMs = 10_000;
const quiet = () => {};
const opened = new AsyncDisposableStack();
/** 60 bytes. */
const nameOf = (index: number) => `customers/2026/originals/${String(index).padStart(31, '0')}.jpg`;

let relayedBytes = 0;
let idleBytesPerS = 0;
let paris: Awaited<ReturnType<typeof openRegion>>;
let oslo: typeof paris;

async function openRelay(path: string): Promise<string> {
  const relay = net.createServer({ noDelay: true }, (near) => {
    const far = net.connect(path);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', ({ length }) => {
        relayedBytes += length;
      });
      from.on('error', quiet).on('close', () => to.destroy());
      from.pipe(to);
    }
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  opened.defer(() => void relay.close());
  return `127.0.0.1:${(relay.address() as net.AddressInfo).port}`;
}

/** It never becomes the sender of buckets, so only the comparison can repair a difference. */
async function openRegion(folder: string) {
  const store = await openStore(folder, 1);
  opened.defer(() => store.close());
  const { salt } = store;
  const cluster = createCluster({
    ...shared,
    salt,
    coordinator: 1,
    metrics: createMetrics(),
    ring: fixedPlacement([0]),
    devices: new Map(store.devices.entries()),
    settings: defaultsOf(clusterSettings),
    memoryBudget: unlimitedMemory,
  });
  const objects = createObjectService({
    ...shared,
    ...cluster,
    settings: defaultsOf(objectSettings),
    replication: feedReplication({ open: cluster.openFeed }),
    soleCoordinator: true,
    memoryBudget: unlimitedMemory,
  });
  const joined = Promise.withResolvers<AsyncBuckets>();
  const openBuckets = async (regions: Regions) => {
    const buckets = new AsyncBuckets(objects, {
      link: {
        self: () => regions.self,
        peers: () => regions.list(),
        removed: () => regions.removed(),
        isReachable: (region) => regions.isReachable(region),
        isStale: () => regions.isStale(),
        call: (region, urgent) => regions.of<BucketCalls>(region, 'buckets', { urgent }),
      },
    });
    opened.defer(() => buckets.close());
    regions.offer('buckets', (from) => buckets.calls(from));
    regions.addComparison('bucket', buckets.comparisons.compare);
    joined.resolve(buckets);
  };
  const path = `\0pileus-region-${randomUUID()}`;
  const address = await openRelay(path);
  const link = await openLinkEndpoint({
    release: ownRelease,
    ...shared,
    ...withoutControlPlane,
    tables: cluster.tables,
    secret: salt,
    transport: tlsTransport({ ...shared, net: systemNet }),
    member: address,
    listenAddress: { path },
    advertisedAddress: address,
    roles: [openBuckets],
  });
  opened.defer(() => link.disconnect());
  return { store, cluster, objects, link, buckets: joined.promise };
}

beforeAll(async () => {
  const folder = scratchFolder('comparison-traffic');
  opened.defer(() => rm(folder, { recursive: true }));
  [paris, oslo] = [await openRegion(join(folder, 'paris')), await openRegion(join(folder, 'oslo'))];
  const { token } = await paris.link.commands['region-invite']({ name: 'paris' }, quiet);
  await oslo.link.commands['region-join']({ name: 'oslo', token }, quiet);
  await until(
    () => paris.link.regions.isReachable('oslo') && oslo.link.regions.isReachable('paris'),
  );
  await (await paris.buckets).policies.add({ name: 'eu', regions: ['paris', 'oslo'] });
  const { container } = await paris.objects.containers.create({ ...bucket, policy: 'eu' });
  await paris.objects.objects.put({ container, name: nameOf(0), body: Buffer.alloc(0) });
  const scope = { table: 'object', partition: `${container.id}/0` };
  const template = await paris.cluster.tables.get({ ...scope, sort: nameOf(0) });
  assert(template !== undefined, 'the object has a row');
  const { version, meta, bytes } = template;
  const row = { version, meta, bytes, body: Buffer.alloc(0), deleted: false, copied: true };
  for (const { store, objects } of [paris, oslo]) {
    const { id } = await objects.containers.open(bucket.account, bucket.name);
    const [table, partition] = [scope.table, `${id}/0`];
    const hash = new KeyHasher(store.salt).ofPartition(table, partition);
    let next = 0;
    const load = async () => {
      while (next < count) {
        const key = { table, partition, hash, sort: nameOf(next++) };
        await store.devices[0]?.acceptRow({ ...row, key });
      }
    };
    await Promise.all(Array.from({ length: loadedAtOnce }, load));
  }
  const [bytesBefore, beganMs] = [relayedBytes, performance.now()];
  await sleep(idleMs);
  idleBytesPerS = (1000 * (relayedBytes - bytesBefore)) / (performance.now() - beganMs);
});
afterAll(() => opened.disposeAsync());

async function verify(what: string) {
  const [bytesBefore, cpuBefore, beganMs] = [relayedBytes, process.cpuUsage(), performance.now()];
  const { regions } = await paris.link.commands['region-verify']({ bucket: bucket.name }, quiet);
  const bytes = relayedBytes - bytesBefore;
  const { user, system } = process.cpuUsage(cpuBefore);
  const [cpuS, seconds] = [(user + system) / 1e6, (performance.now() - beganMs) / 1000];
  process.stdout.write(
    `${what}: ${bytes} bytes in ${seconds.toFixed(0)} s, in which an idle link carries ${(idleBytesPerS * seconds).toFixed(0)}; ${cpuS.toFixed(1)} processor seconds in both regions\n`,
  );
  return { bytes, resources: regions.flatMap(({ resources }) => resources) };
}

test('two equal buckets are compared with less than 1 MB', async () => {
  const { bytes, resources } = await verify(`${count} equal objects`);
  expect(resources).toMatchObject([{ name: 'AUTH_a/photos', differences: 0, error: null }]);
  expect(bytes).toBeLessThan(1e6);
});

test('so are buckets that differ in one object, which is repaired', async () => {
  const name = nameOf(count / 2);
  const refIn = async ({ objects }: typeof paris) => ({
    container: await objects.containers.open(bucket.account, bucket.name),
    name,
  });
  await oslo.objects.objects.put({ ...(await refIn(oslo)), body: Buffer.from('new') });
  const { bytes, resources } = await verify('one differing object');
  expect(resources).toMatchObject([{ name: 'AUTH_a/photos', error: null }]);
  expect(await paris.objects.objects.head(await refIn(paris))).toMatchObject({ size: 3 });
  expect(bytes).toBeLessThan(1e6);
});
