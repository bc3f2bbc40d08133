/** Runs the steps on one store after the other, each on four new modelled disks. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert, messageOf, sumOf } from '#common';
import { runTool } from '#common/system/tools';
import type { Reporting } from '../cluster/cluster-bench.ts';
import { runProgram } from '../processes.ts';
import { checkRoot } from '../scale/stores/loop-disks.ts';
import type { PlaceOptions } from '../side-by-side.ts';
import { clientEnvironment, type S3Access } from '../transfers/clients.ts';
import { findProgram } from '../transfers/stores.ts';
import { writeFiles } from '../transfers/transfer-bench.ts';
import { bytesPerS, type DiskCounts } from './disk-model.ts';
import { type DiskStore, minioOn, pileusOn } from './disk-stores.ts';
import { createModelledDisk, type ModelledDisk } from './modelled-disk.ts';
import { bucket, type Stage, type Step, type StoreName, volumeBytesOf } from './steps.ts';

export interface DisksOptions extends PlaceOptions {
  readonly only?: readonly string[];
  readonly stores: readonly StoreName[];
  readonly scale: number;
}

/** The counters are sums over the disks. */
export interface DiskRow extends DiskCounts {
  readonly name: string;
  readonly store: StoreName;
  readonly elapsed_s: number;
  readonly busiest_s: number;
  /** The time in which one disk would read the row's data without a seek. */
  readonly bytes_alone_s?: number | undefined;
  readonly error?: string;
}

/** Its `folder` has the clients' files. */
type Run = DisksOptions & Reporting;

const [idleMs, idleWaitMsMax] = [500, 20_000];
const usesVolume = (steps: readonly Step[]) => steps.some(({ name }) => name.startsWith('volume'));

export async function benchDisks(steps: readonly Step[], options: Run): Promise<DiskRow[]> {
  checkRoot();
  const programs = ['mkfs.xfs', 'rclone', ...options.stores.filter((name) => name === 'minio')];
  if (usesVolume(steps)) programs.push('fio');
  for (const name of programs) findProgram(name, options.programs, 'disks');
  using folder = fs.mkdtempDisposableSync(join(fs.realpathSync(options.folder), 'pileus-disks-'));
  for (const { files } of steps) if (files) writeFiles(join(folder.path, files.name), files);
  const rows: DiskRow[] = [];
  for (const store of options.stores) {
    const own = steps.filter(({ stores }) => stores.includes(store));
    if (own.length === 0) continue;
    options.log(`starting ${store}`);
    for await (const row of runStore(store, own, { ...options, folder: folder.path })) {
      options.log(describe(row));
      rows.push(row);
    }
  }
  return rows;
}

async function* runStore(name: StoreName, steps: Step[], run: Run): AsyncGenerator<DiskRow> {
  await using running = new AsyncDisposableStack();
  const folder = running.use(fs.mkdtempDisposableSync(join(run.folder, `${name}-`))).path;
  const disks: ModelledDisk[] = [];
  const count = steps.some((step) => step.name.startsWith('replace')) ? 5 : 4;
  while (disks.length < count)
    disks.push(await createModelledDisk(join(folder, `disk-${disks.length + 1}`), running));
  const paths = disks.map(({ mountPoint }) => mountPoint);
  const store = (name === 'minio' ? minioOn : pileusOn)(paths.slice(0, 4), { ...run, folder });
  running.defer(store.kill);
  const clients = await clientsOf(store, await store.start(), run, usesVolume(steps));
  const stage = { ...clients, spare: paths[4] ?? '' };
  if (name === 'coded') await stage.pileus('bucket', 'create', bucket, '--erasure', '2+2');
  else await stage.rclone('mkdir', `:s3:${bucket}`);
  await untilIdle(disks);
  const storedBytes = sumOf(steps.map((step) => step.storedBytes?.(name) ?? 0));
  for (const [at, step] of steps.entries()) {
    if (step.cold !== steps[at - 1]?.cold) {
      await store.stop();
      await Promise.all(disks.map((disk) => disk.remount()));
      await store.start();
      await untilIdle(disks);
    }
    const figures = await measure(disks, () => step.run(stage));
    run.signal.throwIfAborted();
    const bytes = step.readBytes === 'stored' ? storedBytes : step.readBytes;
    const row = { name: step.name, store: name, bytes_alone_s: bytes && bytes / bytesPerS };
    const isWarm = figures.read_bytes < (step.readBytesMin ?? 0);
    const error = 'Background work had read the objects into the cache. Repeat the run';
    yield { ...row, ...(isWarm && { error }), ...figures };
  }
}

async function clientsOf(
  { cloud }: DiskStore,
  access: S3Access,
  { folder: cwd, signal, programs, scale }: Run,
  hasVolume: boolean,
): Promise<Omit<Stage, 'spare'>> {
  const env = clientEnvironment(access, cwd);
  const options = { env, cwd, signal, timeoutMs: Infinity, outputBytesMax: 2 ** 26 };
  const client =
    (name: string, ...first: string[]) =>
    (...args: string[]) =>
      runTool([findProgram(name, programs, 'disks'), ...first, ...args], options);
  const pileus = (...args: string[]) => {
    assert(cloud !== undefined, 'the step is for Pileus');
    return cloud.command(...args);
  };
  const volume = ['volume', 'create', 'bench', `--size=${volumeBytesOf(scale) / 2 ** 20}MiB`];
  const uri = hasVolume ? JSON.parse(await pileus(...volume, '--export', '--json')).nbd : '';
  const fio = client(
    'fio',
    '--name=bench',
    '--output-format=json',
    '--ioengine=nbd',
    `--uri=${uri}`,
  );
  return {
    pileus,
    rclone: client('rclone', '--retries=1', '--low-level-retries=1'),
    fio: async (...args) => {
      const output = await fio(...args);
      const { read, write } = JSON.parse(output.slice(output.indexOf('{'))).jobs[0];
      return (read.runtime + write.runtime) / 1000;
    },
  };
}

/** The disks' counters include what the store and the kernel write soon afterwards. */
async function measure(disks: readonly ModelledDisk[], load: () => Promise<unknown>) {
  const [before, startedMs] = [disks.map((disk) => disk.counts()), performance.now()];
  const outcome = await load().then(
    (result) => (typeof result === 'number' ? { elapsed_s: result } : {}),
    (error: unknown) => ({ error: messageOf(error) }),
  );
  const elapsedS = (performance.now() - startedMs) / 1000;
  await untilIdle(disks);
  const each = (name: keyof DiskCounts) =>
    disks.map((disk, at) => disk.counts()[name] - (before[at]?.[name] ?? 0));
  return {
    elapsed_s: elapsedS,
    busy_s: sumOf(each('busy_s')),
    busiest_s: Math.max(...each('busy_s')),
    seeks: sumOf(each('seeks')),
    flushes: sumOf(each('flushes')),
    read_bytes: sumOf(each('read_bytes')),
    written_bytes: sumOf(each('written_bytes')),
    ...outcome,
  };
}

async function untilIdle(disks: readonly ModelledDisk[]): Promise<void> {
  const busyMs = () => 1000 * sumOf(disks.map((disk) => disk.counts().busy_s));
  for (let waitedMs = 0; waitedMs < idleWaitMsMax; waitedMs += idleMs) {
    const before = busyMs();
    await sleep(idleMs);
    if (busyMs() - before < idleMs / 10) break;
  }
  await Promise.all(disks.map(({ mountPoint }) => runProgram(['sync', '-f', mountPoint])));
}

function describe(row: DiskRow): string {
  const mib = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`;
  return [
    `${row.store}, ${row.name}: ${row.elapsed_s.toFixed(1)} s`,
    `busy ${row.busy_s.toFixed(1)} s (busiest disk ${row.busiest_s.toFixed(1)})`,
    `${row.seeks} seeks, ${row.flushes} flushes`,
    `${mib(row.read_bytes)} read, ${mib(row.written_bytes)} written${row.error ? ', FAILED' : ''}`,
  ].join(', ');
}
