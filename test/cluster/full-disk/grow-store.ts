/**
 * Fills a store on small disks until it refuses uploads, and gives it a disk or a machine under
 * load. The first machine is killed in the first wave, after a wave, and in the last one.
 */
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { type Random, seededRandom } from '#common';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { ringChangeStore } from '#membership/folder/change-file';
import { seed } from '../../end-to-end/test-data.ts';
import { pileus, TestCloud } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { cloudStatus } from '../../support/light-clouds.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { printedCommands } from '../../support/printed-advice.ts';
import { MixedLoad } from '../mixed-load.ts';
import { FilledBucket } from './filled-bucket.ts';
import { SmallDisk } from './small-disk.ts';

export interface GrowOptions {
  readonly data: 'replicas' | '4+2' | 'both';
  /** A disk is added to one machine with six, and a machine to three with two disks each. */
  readonly added: 'disk' | 'larger disk' | 'machine';
}

/** Of which the reserve takes 512 MiB. */
const diskBytes = 620 * 2 ** 20;
/** It has twice as much for data. */
const largerDiskBytes = 728 * 2 ** 20;
const objectBytes = 128 * 1024;
const sizeOf = (random: Random) => objectBytes + random.below(objectBytes);
/** What it overwrites is freed only minutes later, so it must not grow with the test's duration. */
const loadOptions = { sizes: [100, 70_000], namesPerClient: 5, restMs: 200, storedBytesMax: 4e6 };
const settings = JSON.stringify({
  cloud: { replicas: 3, workers: 1, memberTimeoutMs: 60_000 },
  proxy: { httpWorkersMin: 0, erasurePolicies: 'coded=4+2' },
});

export async function growFullStore({ data, added }: GrowOptions): Promise<void> {
  const store = await Store.start(added === 'machine' ? 3 : 1);
  const { cloud, first } = store;
  const random = seededRandom(seed);
  // The load uses both buckets.
  const buckets = ['swift', 'strict'].map((name) => new FilledBucket(cloud.info, random, name));
  await buckets[0]?.create(data === '4+2' ? 'coded' : undefined);
  await buckets[1]?.create(data === 'replicas' ? undefined : 'coded');
  const session = { ...(await cloud.session()), s3: cloud.info.endpoints.s3, keys: cloud.info.s3 };
  const load = new MixedLoad(session, loadOptions);
  const refusals = await Promise.all(buckets.map((bucket) => bucket.fill(sizeOf)));
  expect(new Set(refusals.flat().map(({ status }) => status))).toEqual(new Set([507]));

  const stop = new AbortController();
  const running = load.run(2, stop.signal);
  onTestFinished(() => stop.abort());
  const readSome = () => Promise.all(buckets.map((bucket) => bucket.expectReadable(1 / 16)));
  const change = () => store.change();
  if (added === 'machine') await store.addMachine();
  else await store.addDisk(added === 'disk' ? diskBytes : largerDiskBytes);
  await store.killAndStart();
  await store.untilWaveHasEnded();
  await store.killAndStart();
  await readSome();
  // The change is still paused, so this is the space of its first wave.
  for (const bucket of buckets) await bucket.untilWritable(objectBytes);
  await store.steer('ring-resume');
  await until(change, (now) => now !== undefined && now.wavesDone >= now.waves - 1);
  await store.killAndStart();
  await until(
    () => first.call('ring-status'),
    ({ state }) => state === 'done',
  );
  stop.abort();
  await running;

  expect(await load.check()).toEqual([]);
  load.close();
  // Compaction frees what the last wave has released.
  await until(async () => (await cloudStatus(cloud)).devices.every(({ state }) => state === 'ok'));
  for (const bucket of buckets) {
    await bucket.expectWritable(20, objectBytes);
    await bucket.expectReadable();
  }
  // What was written while a device was full or restarting lacks a copy until it is repaired.
  const { stdout } = await until(
    () => pileus(['verify', '--deep', '--data', cloud.data]),
    (result) => !/ 0 lost, 0 unavailable, [1-9]\d* degraded/.test(result.stdout),
  );
  expect(stdout).toContain('no damage');
}

class Store {
  readonly cloud: TestCloud;
  readonly first: LoopbackMember;
  private readonly others: LoopbackMember[] = [];
  private lastSetUpAt: string | undefined;

  private constructor(cloud: TestCloud) {
    this.cloud = cloud;
    this.first = new LoopbackMember(cloud);
  }

  static async start(machines: 1 | 3): Promise<Store> {
    const devices = await deviceOptions(6 / machines);
    const cloud = await TestCloud.start('grow', settings, ['--only', 'storage', ...devices]);
    const store = new Store(cloud);
    onTestFinished(async ({ task }) => {
      await Promise.all(store.others.map((member) => member.kill()));
      if (task.result?.state === 'fail') console.log(`logs: ${keepLogs(join(cloud.data, '..'))}`);
      await cloud.remove();
    });
    while (store.others.length < machines - 1) await store.join();
    store.lastSetUpAt = store.change()?.startedAt;
    return store;
  }

  /** Runs the remedy that `status` prints. The pause ends its wait. */
  async addDisk(bytes: number): Promise<void> {
    const values = { MOUNT_POINT: await mountDisk(bytes) };
    const status = () => pileus(['status', '--data', this.cloud.data]);
    const [remedy] = await until(async () =>
      printedCommands('add-disk', (await status()).stdout, values),
    );
    await Promise.all([
      pileus([...(remedy?.args ?? []), '--data', this.cloud.data]).then(({ stderr }) =>
        expect(this.change(), stderr).toBeDefined(),
      ),
      this.pauseInFirstWave(),
    ]);
  }

  async addMachine(): Promise<void> {
    await Promise.all([this.pauseInFirstWave(), this.join('--no-wait')]);
  }

  /** Undefined until the addition has begun its change. */
  change() {
    const change = ringChangeStore(this.first.folder).load();
    return change?.startedAt === this.lastSetUpAt ? undefined : change;
  }

  private get hasProgressed(): boolean {
    const change = this.change();
    return change !== undefined && (change.wavesDone > 0 || change.state === 'done');
  }

  async killAndStart(): Promise<void> {
    this.cloud.killNine();
    await this.cloud.restart();
  }

  /** A change that has ended meanwhile needs no pause, and cannot be resumed. */
  async steer(name: 'ring-pause' | 'ring-resume'): Promise<void> {
    await until(async () => this.change()?.state === 'done' || (await this.first.call(name)));
  }

  /** A wave that fills a disk is abandoned, and a kill may keep one from being counted. */
  async untilWaveHasEnded(): Promise<void> {
    for (;;) {
      await until(() => loadMap(this.first.folder)?.next === undefined);
      if (this.hasProgressed) return;
      await this.steer('ring-resume');
      await this.pauseInFirstWave();
    }
  }

  /** A pause lets the running wave finish. */
  private async pauseInFirstWave(): Promise<void> {
    await until(() => loadMap(this.first.folder)?.next !== undefined || this.hasProgressed);
    await this.steer('ring-pause');
  }

  private async join(...options: string[]): Promise<void> {
    const member = await this.first.sibling(`member-${this.others.length + 2}`);
    this.others.push(member);
    const { token } = await this.first.call('member-invite');
    await member.join(token, ...(await deviceOptions(2)), ...options);
  }
}

async function mountDisk(bytes: number): Promise<string> {
  const disk = await SmallDisk.mount(bytes);
  onTestFinished(() => disk.remove());
  return disk.path;
}

async function deviceOptions(count: number): Promise<string[]> {
  const paths = await Promise.all(Array.from({ length: count }, () => mountDisk(diskBytes)));
  return paths.flatMap((path) => ['--device', path]);
}
