/**
 * Applies the desired rows to a database, isolating those that it rejects.
 *
 *  1. Rows that violate the published schema are not sent.
 *  2. The rest is sent as one transaction.
 *  3. If that fails, bisection finds the rejected rows. They are set aside, and the rest applied.
 *  4. Such a row is retried when it changes, when the database restarts, and after a delay.
 *
 * Invariant: rows that belong to no resource, such as the default drop, are in every transaction,
 * so a port never exists unprotected. If they are rejected, nothing is applied.
 */
import { type Clock, Failure, isFailure, messageOf } from '#common';
import type { Schema } from '../ovsdb/schema.ts';
import { incrementNbCfg } from './commit-watch.ts';
import type { Desired, DesiredRow, RowOwner } from './desired.ts';
import { type Difference, differenceOf, type Replica } from './difference.ts';

export interface Database extends Replica {
  readonly schema: Schema | undefined;
  transact(operations: readonly object[]): Promise<unknown>;
}

export interface RejectedRow {
  readonly subject: RowOwner;
  readonly table: string;
  readonly reason: string;
  readonly sinceUs: number;
}

interface Aside extends RejectedRow {
  readonly stamp: string;
  readonly tryAgainMs: number;
}

const retryMs = 300_000;
/** Rejected rows identified per pass; the next pass continues. */
const refusalsMax = 100;

export class Applier {
  private readonly database: Database;
  private readonly clock: Clock;
  private readonly aside = new Map<string, Aside>();
  private schema: Schema | undefined;

  constructor(database: Database, clock: Clock) {
    this.database = database;
    this.clock = clock;
  }

  get refusals(): readonly RejectedRow[] {
    return [...this.aside.values()];
  }

  /** Returns the applied difference. Fails if a row was neither applied nor set aside. */
  async apply(desired: Desired): Promise<Difference> {
    this.expireRejections(desired);
    const difference = this.validDifference(desired);
    try {
      await this.send(difference);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      await this.separate(desired, difference.touched);
    }
    const touched = difference.touched.filter((key) => !this.aside.has(key));
    return { ...difference, touched };
  }

  private expireRejections(desired: Desired): void {
    const isOther = this.schema !== this.database.schema;
    this.schema = this.database.schema;
    const now = this.clock.monotonicMs();
    for (const [key, held] of this.aside) {
      const row = desired.rows.get(key);
      if (isOther || row === undefined || stampOf(row) !== held.stamp || now >= held.tryAgainMs)
        this.aside.delete(key);
    }
  }

  private validDifference(desired: Desired): Difference {
    const difference = this.difference(desired, new Set());
    let isComplete = true;
    for (const key of difference.touched) {
      const row = desired.rows.get(key);
      if (row === undefined || this.aside.has(key)) continue;
      const problem = this.schema?.problemOf(row.table, row.columns);
      if (problem === undefined) continue;
      this.setAside(row, problem);
      isComplete = false;
    }
    return isComplete ? difference : this.difference(desired, new Set());
  }

  private difference(desired: Desired, heldBack: ReadonlySet<string>): Difference {
    const { schema } = this;
    if (schema === undefined)
      throw new Failure(
        'unreachable',
        'ovsdb-silent',
        'The OVN northbound database has not sent its schema yet; the change will be retried',
      );
    const aside = new Set([...this.aside.keys(), ...heldBack]);
    return differenceOf(desired, this.database, { schema, aside });
  }

  private async send({ operations }: Difference): Promise<void> {
    if (operations.length > 0) await this.database.transact([...operations, incrementNbCfg]);
  }

  private async separate(desired: Desired, touched: readonly string[]): Promise<void> {
    const suspects = touched.filter((key) => desired.rows.get(key)?.subject !== undefined);
    const heldBack = new Set(suspects);
    await this.send(this.difference(desired, heldBack));
    const before = this.aside.size;
    const tries: (readonly string[])[] = [suspects];
    for (let some = tries.pop(); some !== undefined; some = tries.pop()) {
      for (const key of some) heldBack.delete(key);
      const error = await this.refused(desired, heldBack);
      if (error === undefined) continue;
      const only = some.length === 1 ? desired.rows.get(some[0] ?? '') : undefined;
      if (only !== undefined) {
        this.setAside(only, messageOf(error));
        if (this.aside.size - before >= refusalsMax) throw error;
        continue;
      }
      for (const key of some) heldBack.add(key);
      const half = Math.ceil(some.length / 2);
      tries.push(some.slice(half), some.slice(0, half));
    }
  }

  private async refused(
    desired: Desired,
    heldBack: ReadonlySet<string>,
  ): Promise<Error | undefined> {
    try {
      await this.send(this.difference(desired, heldBack));
      return undefined;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return error;
    }
  }

  private setAside(row: DesiredRow, reason: string): void {
    const { subject, table, key } = row;
    if (subject === undefined)
      throw new Failure(
        'bug',
        'ovn-own-row-refused',
        'OVN rejected a row that all networks need: check that the installed OVN version is supported',
        {
          facts: { key, reason },
        },
      );
    this.aside.set(key, {
      subject,
      table,
      reason,
      sinceUs: this.clock.nowUs(),
      stamp: stampOf(row),
      tryAgainMs: this.clock.monotonicMs() + retryMs,
    });
  }
}

const stampOf = (row: DesiredRow): string => JSON.stringify(row.columns);

const rowErrors: ReadonlySet<unknown> = new Set([
  'constraint violation',
  'referential integrity violation',
  'domain error',
  'range error',
  'syntax error',
  // The generic error for an invalid value, such as a set with a duplicate.
  'ovsdb error',
]);

const isRefusal = (error: unknown): error is Failure =>
  isFailure(error) && error.code === 'ovsdb-refused' && rowErrors.has(error.facts.error);
