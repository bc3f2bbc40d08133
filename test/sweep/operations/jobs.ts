/** The storage jobs, by the file that starts them, and the operations that only a job completes. */
import type { ObjectCloud } from '../fixture/cloud.ts';
import { copyHeaders, type Subject } from '../fixture/kinds.ts';
import { beginUpload, s3, swift, tagsOf } from '../fixture/requests.ts';
import type { JobName } from '../machine/jobs.ts';
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { type Entry, type Operation, ofRegions } from './operation.ts';
import { inventory, lifecycleOf, putting, replication } from './s3.ts';
import { volumeExpiry } from './volumes.ts';

/** Where the calls of `startJob`, `repeat`, `repeatPoll` and `BucketWalker.start` need an entry. */
export const jobSources = [
  '{objects,proxy,replicator,block-gateway,core/volume,server/data-plane}/**/*.ts',
  'server/control-plane/{services/volume.ts,volumes/**/*.ts}',
];

const ofDevices = {
  exempt: 'It works on devices, below the rows and blobs whose calls are failed here.',
};
const inVolumeExpiry = { exempt: 'The operations `job volumeExpiry` run it themselves.' };
const storesNothing = { exempt: 'It changes no object or volume.' };

/** One entry for each job of the file. */
export const jobStarts: Readonly<Record<string, readonly (JobName | { exempt: string })[]>> = {
  'proxy/s3/background.ts': ['lifecycle', 'inventory', 'restore', 'task'],
  'proxy/swift/accounts/account-reaper.ts': ['reaper'],
  'proxy/swift/objects/expirer.ts': ['expiry'],
  'replicator/feed/lazy-replication.ts': ['replication'],
  'replicator/foreign/import/lazy-imports.ts': ['import'],
  'server/data-plane/calls/container-calls.ts': ['resharding'],
  'server/data-plane/data-plane.ts': [ofDevices],
  'server/data-plane/objects.ts': ['conversion', 'staleUploads'],
  'block-gateway/engine/cleaning/cleaner.ts': [
    { exempt: 'Each open volume runs it, so its calls are those of `volume open churn`.' },
  ],
  'block-gateway/engine/points/releaser.ts': [inVolumeExpiry],
  'objects/walker/bucket-walker.ts': [{ exempt: 'Each job is listed where it starts its walker.' }],
  'block-gateway/iscsi/iscsi.ts': [storesNothing],
  'proxy/sites/site-origins.ts': [storesNothing],
  'core/volume/kept-data.ts': ['keptData'],
  'core/volume/mirrors/mirror-jobs.ts': [ofRegions],
  'core/volume/schedules/scheduler.ts': ['snapshotSchedules'],
  'core/volume/shares/publisher.ts': [
    { exempt: 'It only repeats the creation of an attachment, and tells the machines the plan.' },
  ],
  'proxy/access/names/bind-stored.ts': [
    { exempt: 'It changes one row at a time, and only in documents of release 0.6 or earlier.' },
  ],
  'proxy/s3/iam/regions/peer-sender.ts': [ofRegions],
  'proxy/s3/iam/regions/shared-iam.ts': [ofRegions, ofRegions],
  'proxy/s3/notify/queue-worker.ts': [storesNothing],
  'proxy/swift/containers/sync-job.ts': [
    { exempt: 'It sends to another cluster by real HTTP, which has no virtual time.' },
  ],
  'replicator/devices/replicator.ts': [ofDevices],
  'replicator/regions/buckets/async-buckets.ts': [ofRegions, ofRegions, ofRegions],
  'replicator/regions/link-endpoint.ts': [ofRegions],
  'replicator/regions/link/peer.ts': [ofRegions],
  'server/control-plane/services/volume.ts': ['volumeOperations'],
  'server/data-plane/backup/open-backups.ts': ['backup'],
  'server/data-plane/backup/stored-settings.ts': [
    { exempt: 'It runs once on a restored data folder, and reads keys from the devices.' },
  ],
  'server/data-plane/certificates.ts': [storesNothing],
  'server/data-plane/keys/open-keys.ts': [
    { exempt: 'It seals one row at a time again, by compare-and-set, and changes no content.' },
  ],
  'server/data-plane/migration.ts': [
    { exempt: 'It needs a MinIO server. The objects move by imports, which are swept.' },
  ],
  'server/data-plane/overview/open-overview.ts': [storesNothing],
  'server/data-plane/verifier.ts': [ofDevices],
  'server/data-plane/volumes/expiry-jobs.ts': [inVolumeExpiry, inVolumeExpiry],
  'server/data-plane/volumes/lost-logs.ts': [
    { exempt: 'It runs only in a new data folder, and stores one record for each lost log.' },
  ],
};

const rule = (actions: string, changes: string, filter?: string): Operation<ObjectCloud> => ({
  ...putting('lifecycle', lifecycleOf(actions, filter)),
  changes: [changes],
  job: 'lifecycle',
});

/** Swift as a reseller, in an account that has nothing of the fixture. */
const inOther = (cloud: MemoryCloud): ObjectCloud => ({
  contents: cloud.contents,
  s3: (request) => cloud.s3({ ...request, headers: { ...request.headers, 'x-auth-token': 'red' } }),
  swift: (request) =>
    cloud.swift(
      { ...request, headers: { ...request.headers, 'x-auth-token': 'reseller' } },
      'AUTH_red',
    ),
});

async function copyToOther(cloud: MemoryCloud, { source }: Subject): Promise<void> {
  const headers = { 'x-copy-from': source, 'x-copy-from-account': cloud.account };
  await swift(inOther(cloud), 'PUT /red-bucket');
  await swift(inOther(cloud), 'PUT /red-bucket/copy', { headers, body: '' });
}

export const jobTable: Readonly<Record<string, Entry<MemoryCloud>>> = {
  lifecycle: {
    variants: {
      transition: rule(
        '<Transition><Days>1</Days><StorageClass>GLACIER_IR</StorageClass></Transition>',
        'object',
        '<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>',
      ),
      uploads: rule(
        '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
        'upload source',
      ),
    },
  },
  volumeExpiry,
  replication: {
    on: 'object',
    changes: ['object replica/new', 'object new'],
    job: 'replication',
    prepare: async (cloud, at) => {
      await replication.prepare?.(cloud, at);
      await replication.act(cloud, at, '');
    },
    act: (cloud, at) => s3(cloud, `PUT /${at.bucket}/new`, { headers: copyHeaders(at) }),
  },
  inventory: { ...inventory, changes: ['object'], job: 'inventory' },
  expiry: {
    on: 'object',
    changes: ['object source'],
    job: 'expiry',
    act: (cloud, { source }) =>
      swift(cloud, `POST ${source}`, { headers: { 'x-delete-after': '9' } }),
  },
  staleUploads: {
    on: ['plain'],
    changes: [],
    job: 'staleUploads',
    isResumed: true,
    prepare: (cloud) => s3(inOther(cloud), 'PUT /red-bucket'),
    act: async (cloud) => {
      const other = inOther(cloud);
      const upload = await beginUpload(other, '/red-bucket/new');
      await s3(other, `PUT ${upload}&partNumber=1`, { body: cloud.contents.fresh });
    },
    shows: async (cloud) =>
      tagsOf((await s3(inOther(cloud), 'GET /red-bucket?uploads')).body, 'Key'),
  },
  reaper: {
    on: 'object',
    changes: [],
    job: 'reaper',
    isPiecewise: 'The account is hidden first. It is queued for the reaper by a second write.',
    prepare: copyToOther,
    act: (cloud) => swift(inOther(cloud), 'DELETE '),
    shows: async (cloud) => (await inOther(cloud).swift({ method: 'HEAD', path: '' })).status,
  },
  account: {
    on: ['plain'],
    changes: [],
    act: (cloud) => swift(inOther(cloud), 'PUT ', { headers: { 'x-account-meta-a': 'b' } }),
    shows: async (cloud) => (await swift(inOther(cloud), 'HEAD ')).headers['x-account-meta-a'],
  },
};
