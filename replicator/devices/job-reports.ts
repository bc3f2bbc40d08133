/** Lists repair, refills and rebalancing among the background jobs of `pileus status`. */
import {
  type JobTracker,
  type Logger,
  type RoundProgress,
  trackJob,
  type WorkObservers,
} from '#common';
import type { Moves } from './jobs/moves.ts';
import type { Passes } from './jobs/passes.ts';
import type { Rebuild } from './jobs/rebuild.ts';
import type { Repair } from './jobs/repair.ts';
import type { Layout } from './layout.ts';

export interface JobReportsParts {
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly layout: Layout;
  readonly repair: Repair;
  readonly rebuild: Rebuild;
  readonly moves: Moves;
}

interface Listed {
  readonly name: string;
  readonly subject?: string;
  readonly progress: RoundProgress | undefined;
}

const unit = 'partitions';

export class JobReports {
  private readonly parts: JobReportsParts;
  private trackers = new Map<string, JobTracker>();

  constructor(parts: JobReportsParts) {
    this.parts = parts;
  }

  update(): void {
    this.show(this.jobs());
  }

  /** Call when this process stops, or another one becomes the coordinator. */
  clear(): void {
    this.show([]);
  }

  private show(jobs: readonly Listed[]): void {
    const known = this.trackers;
    this.trackers = new Map();
    for (const { name, subject, progress } of jobs) {
      const key = `${name} ${subject}`;
      const tracker = known.get(key) ?? trackJob(this.parts.observers, { name, subject });
      this.trackers.set(key, tracker);
      tracker.report(progress);
    }
    for (const [key, tracker] of known) if (!this.trackers.has(key)) tracker.close();
  }

  private jobs(): Listed[] {
    const { layout, repair, rebuild, moves } = this.parts;
    const full = fullDevicesOf(repair.passes);
    const jobs: Listed[] = [{ name: 'repair', progress: this.progressOf(repair.passes) }];
    if (rebuild.progress().codes.length > 0)
      jobs.push({ name: 'fragment repair', progress: this.progressOf(rebuild.passes) });
    for (const [device, { done, total }] of repair.refills) {
      const pausedBecause = whyPaused(full.filter((one) => one === device));
      const progress = { done, total, unit, pausedBecause };
      jobs.push({ name: 'refill', subject: `device ${device}`, progress });
    }
    if (layout.moves.size > 0) {
      const { settled: done, partitions: total } = moves.progress;
      const pausedBecause = whyPaused(moves.waitsFor.filter((device) => full.includes(device)));
      jobs.push({ name: 'rebalancing', progress: { done, total, unit, pausedBecause } });
    }
    return jobs;
  }

  private progressOf({ current, refused }: Passes): RoundProgress | undefined {
    const total = this.parts.layout.partitionCount;
    if (current !== undefined) return { done: Math.floor(current.done), total, unit };
    return refused.length > 0
      ? { done: 0, total, unit, pausedBecause: whyPaused(refused) }
      : undefined;
  }
}

/** Devices that are missing data because they are full. */
export function fullDevicesOf({ current, refused }: Passes): number[] {
  const still = refused.filter((device) => current?.full.has(device) ?? true);
  return [...new Set([...still, ...(current?.refused ?? [])])];
}

function whyPaused(full: readonly number[]): string | undefined {
  const [first] = full;
  if (first === undefined) return undefined;
  return full.length === 1 ? `device ${first} is full` : `${full.length} devices are full`;
}
