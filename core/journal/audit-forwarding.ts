/**
 * Passes the audit log to the queue of each target that subscribes to it. A target's cursor moves
 * only after the queue has stored the records, so a crash repeats some records and loses none.
 */
import { type Clock, type Logger, startJob, type WakeableJob, type WorkObservers } from '#common';
import type { IdentifiedRecord } from '#common/audit/outbox-row';
import type { State } from '#core/state';
import type { AuditTrail } from './audit.ts';
import { findCursor, saveCursor } from './audit-order.ts';
import type { JournalTables } from './migrations.ts';

interface AuditTarget {
  readonly name: string;
  readonly sinceUs: number;
}

export interface ForwardingOptions {
  readonly state: State;
  readonly audit: Pick<AuditTrail, 'follow'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  targets(): Promise<readonly AuditTarget[]>;
  /** Returns how many of the first records are stored. The other records wait in the log. */
  enqueue(target: string, records: readonly IdentifiedRecord[]): Promise<number>;
}

const pageRecords = 200;
const withTargetsMs = 1_000;
const withoutTargetsMs = 15_000;

export function startAuditForwarding(options: ForwardingOptions): WakeableJob {
  const { state, audit, clock, log, observers } = options;
  const db = state.db.$extendTables<JournalTables>();
  /** Returns true if more records may wait. */
  const forward = async ({ name, sinceUs }: AuditTarget): Promise<boolean> => {
    // A target that is added again does not continue where its predecessor ended.
    const cursorName = `${name} ${sinceUs}`;
    const after = await findCursor(db, cursorName);
    const filter = { limit: pageRecords, ...(after === undefined && { sinceUs }) };
    const { records, cursor } = await audit.follow(after, filter);
    const count = records.length === 0 ? 0 : await options.enqueue(name, records);
    const reached = count === records.length ? cursor : (records[count - 1]?.seq ?? after);
    if (reached !== undefined && reached !== after) await saveCursor(db, cursorName, reached);
    return count === pageRecords;
  };
  let idleMs = withoutTargetsMs;
  const step = async () => {
    const targets = await options.targets();
    idleMs = targets.length === 0 ? withoutTargetsMs : withTargetsMs;
    const results = await Promise.allSettled(targets.map(forward));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    return results.some((one) => one.status === 'fulfilled' && one.value) ? 'busy' : 'idle';
  };
  const pace = { clock, log, observers, restRatio: 1, idleMs: () => idleMs };
  return startJob({ name: 'audit forwarding', step }, pace);
}
