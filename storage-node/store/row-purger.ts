/**
 * Purges tombstones that all primaries have, and handoff rows that have been replicated.
 *
 * 1. Each row is checked against its current state.
 * 2. The newest tombstone's time is durably raised as a fence, so that a delayed write cannot
 *    resurrect a purged row.
 * 3. Only then is a purge record written for each row.
 */

import { assert, type Clock, farAheadUs } from '#common';
import { compareVersions, type PurgedRow, purgeFenceScope, type RowKey, sameVersion } from '#wire';
import type { Decided } from '../index/lookups.ts';
import { type RecordFields, type RecordHead, recordTypes } from '../log/record.ts';
import { decidePurge } from '../register.ts';
import type { Committer } from './committer.ts';
import type { Fences } from './fences.ts';
import { type NamedKey, PurgeRecord, type Registers } from './rows/registers.ts';
import type { Rows } from './rows/rows.ts';
import { named } from './rows/same-call.ts';

export interface RowPurgerParts {
  readonly registers: Registers;
  readonly committer: Committer;
  readonly fences: Fences;
  readonly rows: Rows;
  readonly clock: Clock;
}

const nothing = Buffer.alloc(0);

export class RowPurger {
  private readonly parts: RowPurgerParts;

  constructor(parts: RowPurgerParts) {
    this.parts = parts;
  }

  async purge(rows: readonly PurgedRow[]): Promise<number> {
    const { fences, committer } = this.parts;
    committer.checkSpace();
    const times = await this.decideOn(rows, () => rows.map((row) => this.decide(row) ?? 0));
    const epoch = Math.max(0, ...times);
    if (epoch > 0) await fences.raise({ scope: purgeFenceScope, epoch }, committer);
    return await this.decideOn(rows, async () => {
      committer.checkSpace();
      const done = rows.flatMap((row) => {
        // Check again, as the row may have changed during the fence's write. No await follows.
        const timeUs = this.decide(row);
        if (timeUs === undefined || timeUs > fences.forgottenUs) return [];
        return [this.append(row, timeUs)];
      });
      await Promise.all(done);
      return done.length;
    });
  }

  private decideOn<T>(rows: readonly PurgedRow[], decision: () => T): Decided<T> {
    const { registers, fences } = this.parts;
    const names = rows.map(({ key }) => named(key));
    const keysOf = () => fences.addPurgeFenceKey(registers.keysOfAll(names));
    return registers.parts.index.decide('upkeep', keysOf, decision);
  }

  private decide({ key, version }: PurgedRow): number | undefined {
    const { row, promise } = this.parts.registers.current(named(key));
    // A quarantined row must be repaired first.
    if (row === undefined || row.lost) return undefined;
    // Purging the row would raise the fence, and so the versions of all new rows, to a wrong date.
    const aheadUs = Math.max(version.timeUs, this.parts.clock.earliestUs()) + farAheadUs;
    if (row.deleted && (promise?.ballot.timeUs ?? 0) > aheadUs) return undefined;
    const state = { accepted: row.version, promised: promise?.ballot };
    return decidePurge(state, version, row.deleted);
  }

  private append({ key, version }: PurgedRow, timeUs: number): Promise<void> {
    const { registers, committer } = this.parts;
    const at = named(key);
    // Invariant: a purge never takes a write that arrived after its row was judged.
    const { row } = registers.current(at);
    assert(sameVersion(row?.version, version), 'only the named version of a row is purged');
    const done = committer.append(fieldsOf(key, version, timeUs), () =>
      registers.change(at, { row: undefined, promise: undefined }, 'forget'),
    );
    const change = registers.pending.get(at.name);
    if (change !== undefined) change.done = done;
    return done;
  }

  /** Carries a purge record forward in compaction, while an older file may hold the row. */
  async carry(at: NamedKey, head: RecordHead): Promise<void> {
    // Each repetition follows a write of a version that is older than the purged one.
    while (!(await this.tryToCarry(at, head)));
  }

  /** False if the row changed while its content was read. */
  private async tryToCarry(at: NamedKey, head: RecordHead): Promise<boolean> {
    const { registers, committer, rows } = this.parts;
    const row = await registers.decide('upkeep', at, async () => {
      const current = registers.current(at);
      await registers.pending.get(at.name)?.done;
      return current.row;
    });
    // A row of the same or a newer version supersedes the older file anyway. Carrying the purge
    // record would require rewriting the row after it, and a group torn between the two would lose
    // the row.
    if (row !== undefined && compareVersions(row.version, head.version) >= 0) return true;
    const content = row && (await rows.records.contentOf(row));
    return await registers.decide('upkeep', at, async () => {
      const now = registers.current(at).row;
      if (now?.file !== row?.file || now?.offset !== row?.offset) return false;
      const record = new PurgeRecord(registers.parts.ledger, at.key);
      const carried = committer.append(fieldsOf(at.key, head.version, head.bytes), () => record);
      // An older version that was written since must follow the purge record in the log.
      await Promise.all([carried, row && content && rows.copyNow(at, row, content)]);
      return true;
    });
  }
}

function fieldsOf(key: RowKey, version: RecordFields['version'], timeUs: number): RecordFields {
  const { hash, table, partition, sort } = key;
  const name = { hash, table, partition, sort };
  const content = { bytes: timeUs, meta: nothing, body: [], bodyLength: 0 };
  return { type: recordTypes.rowForget, flags: 0, ...name, version, ...content };
}
