/** Work over buckets goes through the walker, and their history through `versions/history.ts`. */
import { expect, test } from 'vitest';
import { sources } from './sources.ts';

const all = sources();
const product = all.filter(({ isTest, module }) => !isTest && module !== 'test');
const matching = (pattern: RegExp) =>
  product.filter(({ text }) => pattern.test(text)).map(({ path }) => path);
const walks = /return walkBuckets\(|new BucketWalker\b/;

test('the contract of the walker is tested for every job', () => {
  const contract = all.find(({ path }) => path === 'proxy/bucket-walkers.test.ts')?.text ?? '';
  const tested = [...contract.matchAll(/^ {2}'(\S+\.ts)': \{$/gm)].map(([, path]) => path);
  expect(new Set(matching(walks))).toEqual(new Set([...tested, 'objects/walker/walk-buckets.ts']));
});

test('no job of the object service or its APIs has a walk of its own', () => {
  const jobs = matching(/\bBackgroundWork\b|(?<![.\w])(startJob|repeat|repeatPoll)\(/);
  expect(jobs.filter((path) => /^(objects|proxy)\//.test(path))).toEqual([
    // It moves the rows of one container, under a lease that members take over.
    'objects/shards/container-shards.ts',
    'objects/walker/bucket-walker.ts',
    // It visits accounts and roles too, and reads one row of a bucket and none of its objects.
    'proxy/access/names/bind-stored.ts',
    // These four visit no buckets.
    'proxy/s3/iam/regions/peer-sender.ts',
    'proxy/s3/iam/regions/shared-iam.ts',
    'proxy/s3/notify/queue-worker.ts',
    'proxy/sites/site-origins.ts',
    // Container sync waits for other clusters, and the expirer follows a queue of objects.
    'proxy/swift/containers/sync-job.ts',
    'proxy/swift/objects/expirer.ts',
  ]);
});

test('only the history reads the time of a version from its order', () => {
  expect(matching(/\borderTimeUs\b/).toSorted()).toEqual([
    // It checks that local writes will rank above a restored order.
    'objects/import/source-keys.ts',
    'objects/rows/version-block.ts',
    // It compares the order with the start of a completion in this cloud.
    'objects/uploads/complete-upload.ts',
    'objects/versions/history.ts',
    // These three make new entries.
    'objects/versions/name-versions.ts',
    'objects/versions/put-replica.ts',
    'objects/versions/version-rows.ts',
  ]);
});

test('a restore learns the past from `currentAt` alone', () => {
  const inferring = matching(/\blistVersions\b|\.modifiedUs\b|\.past\b|\bversionTimeUs\b/);
  expect(inferring.filter((path) => /restore/.test(path))).toEqual([]);
});

test('only the replicator and its imports reach into the object service', () => {
  const users = matching(/\.internals\b|[{,] internals ?[:,}]|'internals'/);
  expect(users.filter((path) => !/^(replicator|objects\/import)\//.test(path))).toEqual([
    'objects/create-service.ts',
    'objects/encryption/retire-versions.ts',
  ]);
});

test("a file that writes a bucket's settings checks them", () => {
  const checking = matching(/\bcheckBucketChange\(/);
  const writing = matching(/(?<!function )\bencodeContainer\(/);
  expect(writing.filter((path) => !checking.includes(path)).toSorted()).toEqual([
    // These three keep the settings of the row that they replace.
    'objects/containers/current-container.ts',
    'objects/containers/end-handoff-checks.ts',
    'objects/shards/container-shards.ts',
    'tools/verify-bench.ts',
  ]);
  // Only what another region, or the cloud of a backup, has accepted is exempt.
  expect(matching(/\bisAdopted: true/).filter((path) => !/^(cloud|core)\//.test(path))).toEqual([
    'replicator/backup/restoring/restore-bucket.ts',
    'replicator/regions/buckets/bucket-settings.ts',
  ]);
});
