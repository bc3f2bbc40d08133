/** A cloud in memory on virtual time, with its backup job. */
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService, type ObjectService, type PutObject, withVersioning } from '#objects';
import { objectSettings } from '#objects/settings';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { startImports } from '../../foreign/import/lazy-imports.ts';
import { type BackupHandlers, backupCalls } from '../backup-calls.ts';
import { BackupJob } from '../backup-job.ts';
import { backupRecords } from '../backup-records.ts';
import type { CloudParts } from '../cloud-parts.ts';
import { withBackupSources } from '../restoring/open-source.ts';
import { memoryFiles, partsOfProject, testAccess } from './memory-files.ts';

export const account = 'AUTH_a';

export function openSite({
  holdsExpiry = (): boolean => false,
  files = new Map<string, Buffer>(),
  seed = 1,
} = {}) {
  const [clock, random] = [new VirtualClock(1_800_000_000_000_000), seededRandom(seed)];
  const nowUs = clock.nowUs.bind(clock);
  let skippedUs = 0;
  clock.nowUs = () => nowUs() + skippedUs;
  const [cluster, secret] = [createMemoryCluster(random, clock), random.bytes(32)];
  const [store, blobs] = [memoryFiles(files), { ...cluster.blobs }];
  const foreign = new MemorySource('off');
  const openStore = () => store;
  const objects: ObjectService = createObjectService({
    tables: cluster.tables,
    blobs,
    clock,
    random,
    secret,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    soleCoordinator: true,
    holdsExpiry,
    settings: { ...defaultsOf(objectSettings), inlineBytesMax: 100 },
    importHost: async () => ({
      open: withBackupSources({ objects, secret, openStore }, () => foreign),
      defaultEncryption: () => undefined,
      scheduleExpiry: async () => undefined,
    }),
  });
  const imports = startImports(objects);
  onTestFinished(() => imports.close().then(() => objects.close()));
  const records = backupRecords(objects.records, secret, random);
  const parts: CloudParts = {
    ...partsOfProject('a'),
    objects,
    records,
    openStore,
    imports: imports.load,
  };
  const { signal } = new AbortController();
  const job = new BackupJob(parts);
  const handlers = backupCalls(parts, job, signal);
  const call = <Name extends keyof BackupHandlers>(
    name: Name,
    args: Parameters<BackupHandlers[Name]>[0],
  ) => handlers[name](args as never, () => undefined) as ReturnType<BackupHandlers[Name]>;
  const open = async (name = 'photos') => await objects.containers.open(account, name);
  const work = async () => {
    while ((await job.step(signal)) === 'busy');
    return await call('backup-status', {});
  };
  return {
    clock,
    files,
    foreign,
    store,
    blobs,
    objects,
    parts,
    job,
    signal,
    call,
    open,
    work,
    /** Sets the time forward without running the timers, of which a day has too many. */
    skip(ms: number) {
      skippedUs += ms * 1000;
    },
    protect: (plan = {}) =>
      call('backup-protect', { repository: testAccess, exclude: [], ...plan }),
    backUp: () => call('backup-run', {}).then(work),
    put: async (name: string, body: Buffer | string, more: Partial<PutObject> = {}) =>
      await objects.objects.put({
        container: await open(),
        name,
        body: Buffer.from(body),
        ...more,
      }),
    /** Every version as `NAME ID` and its body, in the order of the listing. */
    read: async (bucket = 'photos', customerKeys: Record<string, Buffer> = {}) => {
      const container = await open(bucket);
      const { entries } = await objects.containers.listVersions(container, { limit: 10_000 });
      const found: string[] = [];
      for (const entry of entries) {
        if (entry.prefix !== undefined) continue;
        const { name, versionId, isLatest, isDeleteMarker } = entry;
        const customerKey = customerKeys[name];
        const choice = { versionId, ...(customerKey && { customerKey }) };
        const got = isDeleteMarker
          ? undefined
          : await objects.objects.get({ container, name }, choice);
        const body = got && (await buffer(got.read(0, got.info.size))).toString('latin1');
        found.push(
          `${name} ${versionId} ${isLatest} ${JSON.stringify(got?.info.metadata)} ${body}`,
        );
      }
      return found;
    },
  };
}

export type Site = ReturnType<typeof openSite>;

export const keepMs = 10_000;

export async function protectedSite({ isVersioned = false } = {}) {
  const site = openSite();
  const system = isVersioned ? withVersioning({}, 'enabled') : {};
  await site.objects.containers.create({ account, name: 'photos', system });
  await site.protect({ keepMs });
  return site;
}

/** Another cloud, with another secret, that may only read. */
export async function restored({ files, clock }: Site, id?: string) {
  const other = openSite({ files, seed: 2 });
  other.skip((clock.nowUs() - other.clock.nowUs()) / 1000 + 1);
  other.store.put = other.store.delete = () => Promise.reject(new Error('It wrote to the target'));
  const request = { repository: testAccess, name: 'photos', ...(id && { id }) };
  await other.call('backup-restore-bucket', request);
  return other;
}

export const idsOf = async (site: Site) => (await site.call('backup-list', {})).map(({ id }) => id);
export const dataOf = ({ files }: Site) => [...files].filter(([name]) => name.startsWith('data/'));
export const largestOf = (site: Site) =>
  dataOf(site).reduce((one, other) => (other[1].length > one[1].length ? other : one));
export const remove = async (site: Site, name: string) =>
  await site.objects.objects.delete({ container: await site.open(), name });
