/**
 * Measures a volume before and after it has aged:
 *   1. Fill it, and read it in order.
 *   2. Overwrite it four times in random pages, and read it in order at once.
 *   3. Leave it idle, and read it in order, then at random.
 *   4. Write and flush one page every three seconds.
 *   5. Overwrite a second volume four times, with 80 % of the writes in a fifth of it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type FioJob, runFio } from '../volume-bench.ts';
import { type AgedServer, bytesPerReplica, countFrom } from './aged-servers.ts';

export interface AgedSetup {
  readonly spanBytes: number;
  readonly idleS: number;
  readonly say: (line: string) => void;
}

/** For each MiB. */
export interface ScanCost {
  readonly cpu_us: number;
  readonly read_calls: number;
}

/** Without and with the deleted files that devices keep for reuse. */
export interface SpacePeak {
  readonly peak: number;
  readonly peak_on_disk: number;
}

/** Space and written bytes are for each replica, except those of the idle guest. */
export interface AgedFigures {
  readonly server: string;
  readonly scan: { readonly new: ScanCost; readonly aged: ScanCost; readonly rested: ScanCost };
  readonly space_bytes: SpacePeak & { readonly rested: number };
  readonly written: { readonly uniform: number; readonly skewed: number; readonly idle: number };
  readonly random_read_cpu_us: number;
  readonly write_p99_9_ms: { readonly before: number; readonly aged: number };
  readonly writes_per_s: { readonly before: number; readonly aged: number };
}

const [page, mib] = [4096, 2 ** 20];
const passes = 4;
/** The cleaner finds nothing to move in a new volume until this much of it was overwritten. */
const youngShare = 3 / 8;
const randomReads = 65_536;
const idleWrites = 40;
/** No step is expected to take this long. */
const limitS = 24 * 3600;

export async function measureAging(server: AgedServer, setup: AgedSetup): Promise<AgedFigures> {
  const { spanBytes } = setup;
  const say = (line: string) => setup.say(`${server.name}: ${line}`);
  const volume = await AgingVolume.filled(server, 'uniform', spanBytes);
  // The first pass over the code is slower than any later one.
  await volume.scan();
  await volume.fill();
  const fresh = await volume.scan();
  say(`overwriting ${spanBytes / mib} MiB ${passes} times`);
  const sinceNew = countFrom(server);
  const aging = volume.age();
  const [jobs, peaks] = await Promise.all([aging, watchSpace(server, aging)]);
  const aged = await volume.scan();
  say(`idle for ${setup.idleS} s`);
  await sleep(setup.idleS * 1000);
  const uniform = sinceNew().writtenBytes / server.replicas / (passes * spanBytes);
  const space_bytes = { ...peaks, rested: bytesPerReplica(server) };
  const scan = { new: fresh, aged, rested: await volume.scan() };
  const random_read_cpu_us = await volume.readAtRandom();
  say('a nearly idle guest, and skewed overwrites');
  const idle = await volume.trickle();
  const skewed = await (await AgingVolume.filled(server, 'skewed', spanBytes)).ageSkewed();
  const p99_9 = ({ write }: FioJob) => (write.clat_ns.percentile?.['99.900000'] ?? 0) / 1e6;
  return {
    server: server.name,
    scan,
    space_bytes,
    written: { uniform, skewed, idle },
    random_read_cpu_us,
    write_p99_9_ms: { before: p99_9(jobs.young), aged: p99_9(jobs.old) },
    writes_per_s: { before: jobs.young.write.iops, aged: jobs.old.write.iops },
  };
}

async function watchSpace(server: AgedServer, work: Promise<unknown>): Promise<SpacePeak> {
  const ended = Promise.allSettled([work]).then(() => true);
  let [peak, peak_on_disk] = [0, 0];
  while (!(await Promise.race([ended, sleep(1000, false)]))) {
    peak = Math.max(peak, (await server.usedBytes()) / server.replicas);
    peak_on_disk = Math.max(peak_on_disk, bytesPerReplica(server));
  }
  return { peak, peak_on_disk };
}

export class AgingVolume {
  private readonly server: AgedServer;
  readonly uri: string;
  private readonly sizeBytes: number;
  private runs = 0;

  private constructor(server: AgedServer, uri: string, sizeBytes: number) {
    this.server = server;
    this.uri = uri;
    this.sizeBytes = sizeBytes;
  }

  static async filled(server: AgedServer, name: string, sizeBytes: number): Promise<AgingVolume> {
    const volume = new AgingVolume(server, await server.create(name, sizeBytes), sizeBytes);
    await volume.fill();
    return volume;
  }

  /** The data does not compress, and no two runs choose the same pages. */
  private fio(...args: string[]): Promise<FioJob> {
    const fixed = [`--size=${this.sizeBytes}`, '--norandommap', `--randseed=${++this.runs}`];
    return runFio(this.uri, [...fixed, '--refill_buffers', ...args], limitS);
  }

  async fill(): Promise<void> {
    await this.fio('--rw=write', '--bs=1m', '--iodepth=8', '--end_fsync=1');
    await this.server.idle();
  }

  async scan(): Promise<ScanCost> {
    const used = countFrom(this.server);
    await this.fio('--rw=read', '--bs=1m', '--iodepth=8');
    const { cpuS, readCalls } = used();
    const mibs = this.sizeBytes / mib;
    return { cpu_us: (cpuS * 1e6) / mibs, read_calls: readCalls / mibs };
  }

  /** With a flush after every 16 MiB. */
  private overwrite(times: number, ...args: string[]): Promise<FioJob> {
    const pattern = ['--rw=randwrite', `--bs=${page}`, '--iodepth=32', '--fsync=4096'];
    return this.fio(...pattern, `--io_size=${times * this.sizeBytes}`, '--end_fsync=1', ...args);
  }

  async age(): Promise<{ readonly young: FioJob; readonly old: FioJob }> {
    const young = await this.overwrite(youngShare);
    return { young, old: await this.overwrite(passes - youngShare) };
  }

  /** The bytes written for each byte and replica, until the server is idle again. */
  async ageSkewed(): Promise<number> {
    const { server } = this;
    const used = countFrom(server);
    await this.overwrite(passes, '--random_distribution=zoned:80/20:20/80');
    await server.idle();
    return used().writtenBytes / server.replicas / (passes * this.sizeBytes);
  }

  /** Microseconds for each read. The first run fills the server's cache and the page cache. */
  async readAtRandom(): Promise<number> {
    const args = [
      '--rw=randread',
      `--bs=${page}`,
      '--iodepth=32',
      `--io_size=${randomReads * page}`,
    ];
    await this.fio(...args);
    const used = countFrom(this.server);
    await this.fio(...args);
    return (used().cpuS * 1e6) / randomReads;
  }

  /** All that the server writes for each byte, from opening the volume to closing it. */
  async trickle(): Promise<number> {
    await this.server.idle();
    const used = countFrom(this.server);
    const pace = ['--fsync=1', '--end_fsync=1', '--thinktime=3s'];
    await this.fio('--rw=randwrite', `--bs=${page}`, `--io_size=${idleWrites * page}`, ...pace);
    await this.server.idle();
    return used().writtenBytes / (idleWrites * page);
  }
}
