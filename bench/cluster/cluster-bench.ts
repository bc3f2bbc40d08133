/**
 * Compares three members of Pileus with three nodes of other stores. The stores start in the same
 * network namespaces, and then take turns in each row of each part. A figure is the median of the
 * rounds, whose order of stores alternates.
 */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isFailure } from '#common';
import { median } from '../compare.ts';
import { settle, watchMachine } from '../processes.ts';
import { launcherOf } from '../scale/stores/bench-cloud.ts';
import { evictFolder } from '../scale/stores/page-cache.ts';
import { bucketOf, clients } from '../transfers/clients.ts';
import { createCertificate, findProgram } from '../transfers/stores.ts';
import { writeFiles } from '../transfers/transfer-bench.ts';
import { startCephNodes } from './ceph.ts';
import type { ClusterOptions, ClusterRow, Part } from './cluster-options.ts';
import { type Floor, startFloor } from './floor.ts';
import { startMembers } from './members.ts';
import { type Contender, Network, type Site } from './nodes.ts';
import { startGarageNodes, startMinioNodes, startSeaweedNodes } from './peers.ts';
import {
  type Figures,
  type Files,
  measure,
  mib,
  requests,
  runClient,
  type Stage,
  transfer,
  volumeJob,
} from './turns.ts';

export interface Reporting {
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

const peers = {
  minio: { program: 'minio', start: startMinioNodes },
  'minio-tls': { program: 'minio', start: startMinioWithTls },
  seaweedfs: { program: 'weed', start: startSeaweedNodes },
  garage: { program: 'garage', start: startGarageNodes },
  ceph: { program: 'ceph-osd', start: startCephNodes },
};

async function startMinioWithTls(site: Site, program: string): Promise<Contender> {
  const tls = await createCertificate(site.folder, site.nodes);
  return { ...(await startMinioNodes({ ...site, tls }, program, 9100)), name: 'MinIO with TLS' };
}

/** Calls `report` with all rows so far, after each part. */
export async function benchCluster(
  options: ClusterOptions,
  reporting: Reporting,
  report: (rows: readonly ClusterRow[]) => void,
): Promise<void> {
  const programs = (name: string) => findProgram(name, options.programs, 'cluster');
  for (const name of ['rclone', 'restic', 'fio', 'curl']) programs(name);
  await using running = new AsyncDisposableStack();
  const network = running.use(new Network());
  const folder = fs.mkdtempSync(join(resolve(options.folder), 'pileus-cluster-'));
  running.defer(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const siteOf = (name: string): Site => {
    reporting.log(`starting ${name}`);
    fs.mkdirSync(join(folder, name));
    return { nodes: network.nodes, folder: join(folder, name), running };
  };
  const floor = options.floor ? await startFloor(siteOf('floor')) : undefined;
  const run = new Run({ ...reporting, network, folder, programs, floor }, options);
  await run.add(await startMembers(siteOf('pileus'), launcherOf(options.checkout)));
  if (options.baseline !== undefined) {
    const column = { name: 'Pileus baseline', portBase: 7080 };
    const stores = await startMembers(siteOf('baseline'), launcherOf(options.baseline), column);
    await run.add(stores);
    // The work after its start would otherwise count against the baseline alone.
    await settle({ location: { pids: stores.flatMap(({ pids }) => pids()) }, settleS: 5 });
  }
  for (const [name, { program, start }] of Object.entries(peers)) {
    if (options.stores?.includes(name) === false) continue;
    try {
      const path = programs(program);
      await run.add([await start(siteOf(name), path)]);
    } catch (error) {
      if (options.stores !== undefined || !isFailure(error, 'missing')) throw error;
      reporting.log(`${name} is not installed`);
    }
  }
  for (const [name, part] of Object.entries(run.parts)) {
    if (!options.only.some((one) => one === name)) continue;
    await part();
    report(run.rows());
  }
}

class Run {
  private readonly stage: Stage & Reporting & { readonly floor: Floor | undefined };
  private readonly options: ClusterOptions;
  private readonly stores: Contender[] = [];
  private readonly samples = new Map<string, Map<string, (Figures | undefined)[]>>();
  private written = 0;

  /** In running order, since the last part takes a node away. */
  readonly parts: Readonly<Record<Part, () => Promise<void>>> = {
    // `add` has measured it.
    first: async () => {},
    refill: () => this.refill(),
    requests: () => this.requests(''),
    small: () => this.transfers('1,000 files of 16 KiB', () => this.smallFiles()),
    large: () => this.transfers('rclone, large file', () => this.largeFile('rclone')),
    restic: () => this.transfers('restic, large file', () => this.largeFile('restic')),
    cold: async () => {
      const how = { rounds: 1, isCold: true };
      await this.transfers('cold cache: 1,000 files of 16 KiB', () => this.smallFiles(), how);
      await this.transfers('cold cache: large file', () => this.largeFile('rclone'), how);
    },
    volumes: () => this.volumes(),
    rest: () => this.rest(),
    links: () => this.links(),
    down: async () => {
      await Promise.all(this.stores.map((store) => store.loseNode()));
      await this.requests('a node down: ', 1);
      await this.transfers('a node down: large file', () => this.largeFile('rclone'), {
        rounds: 1,
      });
    },
  };

  constructor(stage: Run['stage'], options: ClusterOptions) {
    this.stage = stage;
    this.options = options;
  }

  /** Takes the columns of a store that has just started. */
  async add(all: readonly Contender[]): Promise<void> {
    const stores = all.filter((store) => this.options.coded || !isCoded(store));
    for (const store of stores) {
      await runClient(this.stage, store, ['rclone', 'mkdir', `:s3:${bucketOf(store.access)}`]);
      if (store === stores[0] && this.options.only.includes('first')) {
        const how = { rounds: 1, stores: [store] };
        await this.transfers('first minute: 1,000 files of 16 KiB', () => this.smallFiles(), how);
      }
      if (this.options.only.includes('restic'))
        await runClient(this.stage, store, ['restic', ...clients.restic.prepare(store.access)]);
    }
    this.stores.push(...stores);
  }

  rows(): ClusterRow[] {
    return [...this.samples].map(([name, stores]) => ({
      name,
      stores: Object.fromEntries([...stores].map(([store, all]) => [store, medianOf(all)])),
    }));
  }

  private isChosen(row: string): boolean {
    return this.options.rows?.test(row) ?? true;
  }

  /** A peer may be unable to run a row, such as with a node down. */
  private async take(row: string, store: string, turn: () => Promise<Figures>): Promise<void> {
    if (!this.isChosen(row)) return;
    const figures = await turn().catch((error: unknown) => {
      if (!isFailure(error) || store.startsWith('Pileus') || this.stage.signal.aborted) throw error;
      this.stage.log(`${row}: ${store} failed: ${error.message}`);
      return undefined;
    });
    if (figures) this.stage.log(`${row}: ${store} ${figures.cpu_ms.toFixed(2)} ms`);
    const stores = this.samples.get(row) ?? new Map();
    this.samples.set(row, stores.set(store, [...(stores.get(store) ?? []), figures]));
  }

  private async transfers(
    name: string,
    write: () => Files,
    { rounds = this.options.rounds, stores = this.stores, isCold = false } = {},
  ): Promise<void> {
    const { stage } = this;
    for (let round = 0; round < rounds; round++) {
      const files = write();
      const isLarge = files.bytes === files.units * mib;
      const rowOf = (direction: string) => `${name}, ${direction}, ${isLarge ? 'MiB' : 'file'}`;
      const isRead = this.isChosen(rowOf('download'));
      for (const direction of isRead ? (['upload', 'download'] as const) : (['upload'] as const)) {
        const row = rowOf(direction);
        const isPreparation = direction === 'upload' && (isCold || !this.isChosen(row));
        if (isPreparation && !isRead) return;
        const take = (store: string, turn: () => Promise<Figures>) =>
          isPreparation ? turn() : this.take(row, store, turn);
        if (isCold && direction === 'download') await evictFolder(stage.folder);
        for (const store of inTurn(stores, round))
          await take(store.name, () => transfer(stage, store, direction, files));
        const { floor } = stage;
        if (!isLarge || floor === undefined) continue;
        const toFloor = () => floor.transfer(direction, files.bytes).then(() => files);
        await take('floor', () => measure(stage, floor.pids, toFloor));
      }
    }
  }

  /** The warm uploads are lines of the rested upload's row, so that it shows their ratio. */
  private async rest(): Promise<void> {
    const { stage } = this;
    const { rest, rounds } = this.options;
    const stores = this.stores.filter((store) => !isCoded(store));
    const row = `large file after a rest of ${rest} min, upload, MiB`;
    for (let round = 0; round <= rounds; round++) {
      const files = this.largeFile('rclone');
      for (const store of inTurn(stores, round)) {
        const upload = () => transfer(stage, store, 'upload', files);
        await (round === 0 ? upload() : this.take(row, `${store.name}, warm`, upload));
      }
    }
    stage.log(`resting for ${rest} min`);
    const idleMinutes = Math.min(1, rest);
    await sleep((rest - idleMinutes) * 60_000, undefined, stage);
    const watches = stores.map(({ name, pids }) => ({
      name,
      used: watchMachine({ pids: pids() }),
    }));
    await sleep(idleMinutes * 60_000, undefined, stage);
    for (const { name, used } of watches)
      await this.take(`idle, at the end of a rest of ${rest} min, minute`, name, async () => ({
        cpu_ms: (1000 * (used().serverCpuS ?? 0)) / idleMinutes,
      }));
    const files = this.largeFile('rclone');
    for (const store of stores)
      await this.take(row, store.name, () => transfer(stage, store, 'upload', files));
  }

  private async requests(prefix: string, rounds = this.options.rounds, clients = 32) {
    const durationS = this.options.duration;
    // Small objects are not coded, and the load threads do not know the stores' certificates.
    const storesOf = (size: string) =>
      this.stores.filter((store) => !store.access.caFile && (size === '1 MiB' || !isCoded(store)));
    for (const size of ['4 KiB', '1 MiB'])
      for (const name of ['PUT', 'GET'].map((verb) => `${verb} ${size} ×${clients}`))
        for (let round = 0; round < rounds; round++)
          for (const store of inTurn(storesOf(size), round))
            await this.take(`${prefix}${name}`, store.name, () =>
              requests(this.stage, store, { name, durationS }),
            );
  }

  /** Before the other parts, so that the member holds few fragments or none. */
  private async refill(): Promise<void> {
    for (const store of this.stores) {
      const { name, pids, refill } = store;
      if (refill === undefined) continue;
      const how = { rounds: 4, stores: [store] };
      await this.transfers('before the refill: large file', () => this.largeFile('rclone'), how);
      await this.take('refill of a member, MiB', name, () =>
        measure(this.stage, pids(), () =>
          refill().then((units) => ({ units, bytes: units * mib })),
        ),
      );
    }
  }

  private async volumes(): Promise<void> {
    const span = `--size=${Math.min(1024, Math.ceil((4 * this.options.size) / mib))}m`;
    const sequential = `--bs=1m --iodepth=16 ${span}`;
    // Each round takes other pages, or it would find all of them in a cache.
    const pages = `--bs=4k --randrepeat=0 --norandommap ${span}`;
    const jobs = {
      'volume, sequential write, MiB': `--rw=write ${sequential} --end_fsync=1`,
      'volume, sequential read, MiB': `--rw=read ${sequential}`,
      'volume, 4 KiB read, depth 32': `--rw=randread ${pages} --iodepth=32 --io_size=64m`,
      'volume, 4 KiB read, depth 1': `--rw=randread ${pages} --io_size=16m`,
      'volume, 4 KiB with a flush': `--rw=randwrite --bs=4k --fsync=1 ${span} --io_size=8m`,
      'volume, 4 KiB write, depth 32': `--rw=randwrite ${pages} --iodepth=32 --io_size=32m --end_fsync=1`,
    };
    const stores = this.stores.filter(({ volume }) => volume !== undefined);
    const [[write = '', fill = ''] = []] = Object.entries(jobs);
    // The other jobs need a volume that has been written.
    if (!this.isChosen(write) && Object.keys(jobs).some((row) => this.isChosen(row)))
      for (const store of stores) await volumeJob(this.stage, store, fill);
    for (const [row, job] of Object.entries(jobs))
      for (let round = 0; round < this.options.rounds; round++)
        for (const store of inTurn(stores, round))
          await this.take(row, store.name, () => volumeJob(this.stage, store, job));
  }

  /** Only Pileus, because a store that waits for the slow node would take minutes. */
  private async links(): Promise<void> {
    const { network, log } = this.stage;
    const all = this.stores.splice(0);
    this.stores.push(...all.filter(({ name }) => name.startsWith('Pileus')));
    if (!(await network.limit([1000, 1000, 1000])))
      log('this kernel has no netem, so the links are limited but not delayed');
    await this.transfers('1 Gbit/s: large file', () => this.largeFile('rclone'), { rounds: 1 });
    await this.requests('1 Gbit/s: ', 1, 8);
    await network.limit([1000, 1000, 100]);
    await this.requests('a node at 100 Mbit/s: ', 1, 8);
    await network.limit([0, 0, 0]);
    this.stores.splice(0, Infinity, ...all);
  }

  private smallFiles(): Files {
    return { ...this.write('rclone', 1000, 16 * 1024), units: 1000 };
  }

  private largeFile(client: Files['client']): Files {
    return this.write(client, 1, this.options.size);
  }

  private write(client: Files['client'], files: number, fileBytes: number): Files {
    const [folder, bytes] = [join(this.stage.folder, 'source'), files * fileBytes];
    writeFiles(folder, { files, fileBytes });
    return { client, folder, prefix: `files-${++this.written}`, bytes, units: bytes / mib };
  }
}

const isCoded = ({ access }: Contender): boolean => access.bucket !== undefined;

export const inTurn = <T>(stores: readonly T[], round: number): readonly T[] =>
  round % 2 === 0 ? stores : stores.toReversed();

/** Null if a round failed. */
function medianOf(rounds: readonly (Figures | undefined)[]): Figures | null {
  if (rounds.includes(undefined)) return null;
  const of = (figure: keyof Figures) => median(rounds.flatMap((one) => one?.[figure] ?? []));
  return {
    cpu_ms: of('cpu_ms') ?? 0,
    per_s: of('per_s'),
    p99_ms: of('p99_ms'),
    bytes_between_nodes: of('bytes_between_nodes'),
    disk_bytes: of('disk_bytes'),
  };
}
