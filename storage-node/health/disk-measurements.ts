/** Recent measurements of one disk: samples of its calls, and probe results. */
import { alignedPool, type Clock, type Disk, directBlockBytes, giveBack, joinPath } from '#common';
import { isDiskError } from './disk-calls.ts';
import { counterIndex, type SharedDisk } from './shared-disk.ts';

export interface Probe {
  readonly startedMs: number;
  readonly latencyMs: number;
  readonly hasFailed: boolean;
}

/** The calls between two samples. Times are means. */
export interface Sample {
  readonly calls: number;
  readonly errors: number;
  readonly latencyMs: number;
  readonly serviceMs: number;
}

/** Samples are taken once a second. */
const samplesMax = 10;
const probesMax = 3;
/** The fractions of this number's multiples are spread evenly, and never repeat. */
const goldenRatio = 0.6180339887498949;

export class DiskMeasurements {
  /** Oldest first. */
  samples: readonly Sample[] = [];
  probes: readonly Probe[] = [];
  private probesBegun = 0;
  private probedPath: string | undefined;
  ioErrors = 0;
  /** A moving average over the samples that had calls. */
  latencyMs = 0;
  private readonly shared: SharedDisk;
  private readonly clock: Clock;
  private readonly seen = new Map<number, number>();
  private isProbing = false;

  constructor(shared: SharedDisk, clock: Clock) {
    this.shared = shared;
    this.clock = clock;
    // Another disk may have used these counters.
    for (const index of Object.values(counterIndex)) this.growthOf(index);
  }

  sample(): void {
    const [calls, errors] = [
      this.growthOf(counterIndex.measured),
      this.growthOf(counterIndex.errors),
    ];
    const meanMs = (index: number) => this.growthOf(index) / 1000 / Math.max(1, calls);
    const [latencyMs, serviceMs] = [meanMs(counterIndex.latencyUs), meanMs(counterIndex.serviceUs)];
    this.samples = [...this.samples, { calls, errors, latencyMs, serviceMs }].slice(-samplesMax);
    this.ioErrors += errors;
    if (calls > 0) this.latencyMs = (this.latencyMs + latencyMs) / 2;
  }

  get isUnused(): boolean {
    const { samples } = this;
    return (
      samples.length === samplesMax && samples.every(({ calls, errors }) => calls + errors === 0)
    );
  }

  /** Discards the measurements, so that the next change of health needs new ones. */
  reset(): void {
    this.samples = [];
    this.probes = [];
  }

  /** Reads a block with direct I/O, unless the last probe is still pending. */
  async probe(disk: Disk, folder: string): Promise<void> {
    if (this.isProbing) return;
    this.isProbing = true;
    const startedMs = this.clock.monotonicMs();
    // Other failures, such as a missing file, show that the disk responds.
    const hasFailed = await this.readBlock(disk, folder).then(() => false, isDiskError);
    const probe = { startedMs, latencyMs: this.clock.monotonicMs() - startedMs, hasFailed };
    this.probes = [...this.probes, probe].slice(-probesMax);
    this.isProbing = false;
  }

  probesWere(is: (probe: Probe) => boolean): boolean {
    return this.probes.length === probesMax && this.probes.every(is);
  }

  /** Reads a different block each time, so that the drive's own cache does not answer. */
  private async readBlock(disk: Disk, folder: string): Promise<void> {
    const path = this.probedPath ?? (await findProbedFile(disk, folder));
    // Compaction may have removed the file.
    this.probedPath = undefined;
    const file = await disk.open(path, 'read');
    this.probedPath = path;
    const block = alignedPool.take(directBlockBytes);
    try {
      const blocks = (await file.size()) / directBlockBytes;
      const at = Math.floor(((++this.probesBegun * goldenRatio) % 1) * blocks);
      await file.read(block, at * directBlockBytes, { isDirect: true });
    } finally {
      giveBack(block);
      await file.close();
    }
  }

  private growthOf(index: number): number {
    const [before = 0, now] = [this.seen.get(index), this.shared.get(index)];
    this.seen.set(index, now);
    return (now - before) >>> 0;
  }
}

/** The oldest file of the log, which is the fullest. Btrfs keeps small files in its metadata. */
async function findProbedFile(disk: Disk, folder: string): Promise<string> {
  const logs = joinPath(folder, 'log');
  const entries = (await disk.exists(logs)) ? await disk.list(logs) : [];
  const log = entries.find(({ name }) => name.endsWith('.log'));
  return log === undefined ? joinPath(folder, 'device.json') : joinPath(logs, log.name);
}
