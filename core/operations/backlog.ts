/** Limits the unfinished operations per pool and project, by counts that may be a second old. */
import type { Kysely } from 'kysely';
import { type Clock, Failure, isWithinShare, reserveOf } from '#common';
import { limitsOf, type PoolName } from './pools.ts';
import type { OperationRow, OperationTables } from './record.ts';
import type { OperationSettings } from './settings.ts';
import type { OperationStore } from './store.ts';
import type { Workflow } from './workflow.ts';

export interface BacklogParts {
  readonly store: OperationStore;
  readonly workflows: ReadonlyMap<string, Workflow>;
  readonly settings: OperationSettings;
  readonly clock: Clock;
}

const countEveryMs = 1_000;

export class Backlog {
  private readonly parts: BacklogParts;
  private readonly counts = new Map<PoolName, Map<string | null, number>>();
  private countedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: BacklogParts) {
    this.parts = parts;
  }

  /** Counts a new operation; fails `busy` when its project has used its share. */
  async admit(db: Kysely<OperationTables>, row: OperationRow): Promise<void> {
    await this.refresh(db);
    const pool = this.poolOf(row.workflow);
    const { activeMax } = limitsOf(this.parts.settings, pool);
    const counts = this.countsOf(pool);
    const held = counts.get(row.project_id) ?? 0;
    // Nested operations are never rejected, and their excess must not use up the reserve.
    let inUse = 0;
    for (const count of counts.values()) inUse += Math.min(count, activeMax - reserveOf(activeMax));
    if (!isWithinShare({ slotsMax: activeMax, inUse, held }))
      throw new Failure(
        'busy',
        'too-many-operations',
        'The project has too many unfinished operations; retry when some have ended',
        { facts: { unfinished: held, activeMax } },
      );
    counts.set(row.project_id, held + 1);
  }

  private async refresh(db: Kysely<OperationTables>): Promise<void> {
    const nowMs = this.parts.clock.monotonicMs();
    if (nowMs - this.countedMs <= countEveryMs) return;
    this.countedMs = nowMs;
    const groups = await this.parts.store.countActive(db);
    this.counts.clear();
    for (const { projectId, workflow, count } of groups) {
      const counts = this.countsOf(this.poolOf(workflow));
      counts.set(projectId, (counts.get(projectId) ?? 0) + count);
    }
  }

  private countsOf(pool: PoolName): Map<string | null, number> {
    return this.counts.getOrInsertComputed(pool, () => new Map());
  }

  private poolOf(workflow: string): PoolName {
    return this.parts.workflows.get(workflow)?.pool ?? 'general';
  }
}
