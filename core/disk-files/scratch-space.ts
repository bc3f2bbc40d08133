/**
 * The scratch space of all conversions, unpackings and pulls. Together they may take half of the
 * space that would be free without them.
 *
 * What a compressed image unpacks to is not known in advance, and reserving the worst case would
 * let one job run at a time. So the jobs' folders are measured while they run. Beyond the budget
 * the largest growing job is stopped, and for a while jobs run one after another.
 */
import fs from 'node:fs';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, Failure, ifThere, pollUntil, type Timer } from '#common';

export interface ScratchJob {
  readonly folder: string;
  /** Aborted with the caller's signal, or with a failure when the job is stopped. */
  readonly signal: AbortSignal;
  /** The whole budget, when the job began. */
  readonly bytesMax: number;
  /** Removes the folder. */
  close(): Promise<void>;
}

type JobName = `${string}.${'image' | 'container'}`;

interface Running {
  readonly folder: string;
  readonly stop: AbortController;
  bytes: number;
}

const measureEveryMs = 100;
const crowdedMs = 600_000;

export class ScratchSpace {
  private readonly folder: string;
  private readonly clock: Clock;
  private readonly freeBytes: () => number;
  private readonly jobs = new Set<Running>();
  private timer: Timer | undefined;
  private crowdedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(folder: string, clock: Clock, freeBytes = () => freeBytesOf(folder)) {
    this.folder = folder;
    this.clock = clock;
    this.freeBytes = freeBytes;
  }

  /** Removes what an earlier process left. */
  async clear(): Promise<void> {
    for (const name of await readdir(this.folder).catch(() => []))
      if (/\.(image|raw|container)$/.test(name))
        await rm(join(this.folder, name), { recursive: true, force: true });
  }

  async open(name: JobName, signal?: AbortSignal): Promise<ScratchJob> {
    const { clock, jobs } = this;
    const job = { folder: join(this.folder, name), stop: new AbortController(), bytes: 0 };
    const enter = () =>
      (jobs.size === 0 || clock.monotonicMs() >= this.crowdedUntilMs) && jobs.add(job);
    await pollUntil({ clock, everyMs: measureEveryMs, limitMs: Infinity, signal }, enter);
    const close = () =>
      rm(job.folder, { recursive: true, force: true }).finally(() => {
        jobs.delete(job);
        this.watch();
      });
    try {
      await rm(job.folder, { recursive: true, force: true });
      await mkdir(job.folder, { recursive: true, mode: 0o700 });
      this.watch();
      const stopped = signal ? AbortSignal.any([signal, job.stop.signal]) : job.stop.signal;
      return { folder: job.folder, signal: stopped, bytesMax: this.budgetBytes(), close };
    } catch (error) {
      await close();
      throw error;
    }
  }

  /** Fails with the reason of the job's signal, whatever the stopped tool reports. */
  async within<T>(
    name: JobName,
    signal: AbortSignal | undefined,
    work: (job: ScratchJob) => Promise<T>,
  ): Promise<T> {
    const job = await this.open(name, signal);
    try {
      return await work(job);
    } catch (error) {
      job.signal.throwIfAborted();
      throw error;
    } finally {
      await job.close();
    }
  }

  private watch(): void {
    if (this.jobs.size === 0) {
      this.timer?.cancel();
      this.timer = undefined;
      return;
    }
    this.timer ??= this.clock.after(measureEveryMs, () => {
      this.timer = undefined;
      try {
        this.enforce();
      } catch (error) {
        // A job that cannot be measured cannot be bounded.
        for (const { stop } of this.jobs) stop.abort(error);
      }
      this.watch();
    });
  }

  private enforce(): void {
    const growing: Running[] = [];
    for (const job of this.jobs) {
      const before = job.bytes;
      job.bytes = allocatedBytes(job.folder);
      if (job.bytes > before && !job.stop.signal.aborted) growing.push(job);
    }
    const budgetBytes = this.budgetBytes();
    let bytes = sumOf([...this.jobs].filter(({ stop }) => !stop.signal.aborted));
    for (const job of growing.sort((one, other) => other.bytes - one.bytes)) {
      if (bytes <= budgetBytes) return;
      bytes -= job.bytes;
      if (job.bytes <= budgetBytes) this.crowdedUntilMs = this.clock.monotonicMs() + crowdedMs;
      job.stop.abort(job.bytes > budgetBytes ? tooLarge(budgetBytes) : crowded());
    }
  }

  private budgetBytes(): number {
    return Math.floor((this.freeBytes() + sumOf([...this.jobs])) / 2);
  }
}

const sumOf = (jobs: readonly Running[]): number => jobs.reduce((sum, { bytes }) => sum + bytes, 0);

function freeBytesOf(folder: string): number {
  const { bavail, bsize } = fs.statfsSync(folder);
  return bavail * bsize;
}

/** A job has a handful of files: what it unpacks is inside a file system image. */
function allocatedBytes(folder: string): number {
  const names = ifThere(() => fs.readdirSync(folder, { recursive: true, encoding: 'utf8' })) ?? [];
  const blocksOf = (name: string) => ifThere(() => fs.lstatSync(join(folder, name)).blocks) ?? 0;
  return 512 * names.reduce((sum, name) => sum + blocksOf(name), 0);
}

const tooLarge = (budgetBytes: number): Failure =>
  new Failure(
    'invalid',
    'conversion-failed',
    `The image needs more than ${budgetBytes} bytes of scratch space, half of what is free in the data folder. Upload it in the raw format, or ask the operator to free space`,
  );

const crowded = (): Failure =>
  new Failure(
    'busy',
    'conversion-aborted',
    'Other images are using the scratch space. Upload the image again later',
  );
