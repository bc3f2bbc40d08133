/** The under-replicated resources of this region, for `status`, `region status` and the metrics. */
import { type Clock, Gauge, type Logger, type Metrics, unlessLate } from '#common';
import type { RegionEntry } from '../directory.ts';
import type { RemovedRegion } from '../region-interfaces.ts';
import type { Protection, UnderReplicated, UnderReplicatedPage } from './protection-interfaces.ts';
import type {
  ProtectedKind,
  UnderReplicatedLine,
  UnderReplicatedSummary,
} from './protection-status.ts';
import { protectedKinds, renderNames } from './protection-text.ts';

export interface ProtectionBoardParts {
  readonly store: {
    readonly directory: {
      readonly regions: readonly Pick<RegionEntry, 'name' | 'joinedAtUs'>[];
      readonly removed: readonly Pick<RemovedRegion, 'name' | 'atUs'>[];
    };
  };
  /** Undefined until the region has joined another. */
  kinds(): Readonly<Record<ProtectedKind, Protection>> | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Reading {
  readonly startedMs: number;
  readonly done: Promise<void>;
  isDone: boolean;
}

export const summaryResourcesMax = 20;
const freshMs = 1_000;

export const lineOf = (kind: ProtectedKind, one: UnderReplicated): UnderReplicatedLine => ({
  kind,
  name: one.name,
  policy: one.policy,
  missing: one.missing,
  restoring: one.isRestoring,
  segments_of: one.segmentsOf ?? null,
  error: one.error ?? null,
});

/**
 * The board reads its lists only on request. A kind that does not answer keeps its previous list.
 */
export class ProtectionBoard {
  private readonly parts: ProtectionBoardParts;
  private readonly pages = new Map<ProtectedKind, UnderReplicatedPage>();
  private readonly readings = new Map<ProtectedKind, Reading>();

  constructor(parts: ProtectionBoardParts) {
    this.parts = parts;
  }

  async refresh(waitMs = 500): Promise<void> {
    const { clock } = this.parts;
    const readings = protectedKinds.map((kind) => {
      const last = this.readings.get(kind);
      const isCurrent = last && (!last.isDone || clock.monotonicMs() - last.startedMs < freshMs);
      return isCurrent ? last.done : this.read(kind, async () => {});
    });
    await unlessLate(clock, waitMs, Promise.all(readings));
  }

  /** The next `refresh` reads again. */
  expire(): void {
    this.readings.clear();
  }

  /** Like `refresh`, just after the copies have changed. */
  async survey(waitMs: number): Promise<void> {
    const readings = protectedKinds.map((kind) => this.read(kind, async (one) => one.survey?.()));
    await unlessLate(this.parts.clock, waitMs, Promise.all(readings));
  }

  summary(): UnderReplicatedSummary {
    const resources = protectedKinds.flatMap(
      (kind) => this.pages.get(kind)?.resources.map((one) => lineOf(kind, one)) ?? [],
    );
    return {
      buckets: this.pages.get('bucket')?.total ?? 0,
      volumes: this.pages.get('volume')?.total ?? 0,
      resources,
      remedy: this.remedyFor(resources),
    };
  }

  problems(): string[] {
    const summary = this.summary();
    return protectedKinds.flatMap((kind) => {
      const total = summary[`${kind}s`];
      const lines = summary.resources.filter((line) => line.kind === kind);
      if (lines.length === 0) return [];
      const subject =
        total === 1
          ? `1 ${kind} has fewer copies than it asked for`
          : `${total} ${kind}s have fewer copies than they asked for`;
      return `${subject}: ${renderNames(summary, kind)}. Remedy: ${this.remedyFor(lines)}`;
    });
  }

  remedyFor(lines: readonly UnderReplicatedLine[]): string | null {
    if (lines.length === 0) return null;
    const waiting = lines.filter(({ restoring }) => !restoring);
    if (waiting.length === 0)
      return 'wait for the new copies. `pileus region protect` returns when they are complete';
    const { regions, removed } = this.parts.store.directory;
    const absent = waiting.flatMap(({ missing }) => missing);
    const taken = new Set(removed.map(({ name }) => name));
    const flags: string[] = [];
    for (const lost of new Set(absent)) {
      if (regions.some(({ name }) => name === lost)) continue;
      const atUs = removed.findLast(({ name }) => name === lost)?.atUs ?? Infinity;
      const by = regions.find(({ name, joinedAtUs }) => joinedAtUs > atUs && !taken.has(name));
      if (by === undefined)
        return `join a replacement for ${lost} (\`pileus region invite\`), then run \`pileus region protect\``;
      taken.add(by.name);
      flags.push(` --replace ${lost}=${by.name}`);
    }
    return `run \`pileus region protect${flags.join('')}\``;
  }

  meter(metrics: Metrics): void {
    const gauge = new Gauge({
      name: 'pileus_region_under_replicated',
      help: 'Buckets and volumes that have a complete copy in fewer regions than they asked for.',
      labelNames: ['kind'],
      registers: [metrics],
      collect: async () => {
        await this.refresh();
        for (const [kind, { total }] of this.pages) gauge.set({ kind }, total);
      },
    });
  }

  private read(kind: ProtectedKind, prepare: (one: Protection) => Promise<void>): Promise<void> {
    const { clock, log, kinds } = this.parts;
    const run = async () => {
      const protection = kinds()?.[kind];
      if (protection === undefined) return;
      await prepare(protection);
      const page = await protection.list('', summaryResourcesMax);
      if (this.readings.get(kind) === reading) this.pages.set(kind, page);
    };
    const reading: Reading = {
      startedMs: clock.monotonicMs(),
      isDone: false,
      done: run()
        // `status` reports the cause: a ring without quorum, or a control plane that is down.
        .catch((err: unknown) => log.debug({ err, kind }, 'cannot list under-replicated resources'))
        .finally(() => {
          reading.isDone = true;
        }),
    };
    this.readings.set(kind, reading);
    return reading.done;
  }
}
