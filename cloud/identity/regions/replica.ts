/** A region that is not identity's home. Its caller runs these methods one at a time. */
import { withoutInsertObserver } from '#cloud/state';
import { Failure } from '#common';
import type { IdentityCore, IdentityEvent, Tx } from '../core.ts';
import { journalSince, trimJournal } from './journal.ts';
import type { Position, Receipt, Update } from './region-link.ts';
import { addressOf, decodeChanges, difference, type RowChange } from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

export interface DryRunResult<T> {
  readonly base: Position | undefined;
  readonly result: T;
  readonly changes: readonly RowChange[];
  readonly events: readonly IdentityEvent[];
}

const rollback = new Error('rehearsal');

export class Replica {
  /** In memory only, so that each start compares all rows with the home's. */
  position: Position | undefined;
  private readonly core: IdentityCore;
  /** Revocations that the home does not have. Each snapshot finds them again. */
  private unsent: readonly RowChange[] = [];

  constructor(core: IdentityCore) {
    this.core = core;
  }

  /** Runs the change and rolls it back. */
  async dryRun<T>(work: (transaction: Tx) => Promise<T>): Promise<DryRunResult<T>> {
    const { core } = this;
    const outcome = Promise.withResolvers<DryRunResult<T>>();
    await core
      .transaction(async (db) => {
        await trimJournal(db);
        const events = core.collectEvents(db);
        const result = await work(db);
        const changes = await new RowStore(db, core.sealer).read(await journalSince(db, 0));
        outcome.resolve({ base: this.position, result, changes, events });
        throw rollback;
      })
      .catch((error: unknown) => {
        if (error !== rollback) throw error;
      });
    const dryRun = await outcome.promise;
    // An LDAP login rewrites rows with the same content, and must not need the home for that.
    const present = await new RowStore(core.db, core.sealer).read(dryRun.changes);
    return { ...dryRun, changes: difference(present, dryRun.changes) };
  }

  /** Logouts and renewed federated logins work without the home. False for any other change. */
  async applyOffline(changes: readonly RowChange[]): Promise<boolean> {
    if (!changes.every(({ kind }) => kind === 'revocation' || kind === 'expiring_membership'))
      return false;
    this.position = undefined;
    await this.apply(changes);
    return true;
  }

  async receive({ to, from, changes }: Update): Promise<Receipt> {
    const epoch = this.position?.run === to.run ? this.position.epoch : -1;
    if (from !== undefined && from > epoch) return { isApplied: false, revocations: [] };
    if (changes !== undefined && to.epoch > epoch) {
      const rows = await decodeChanges(changes);
      // If this fails, the next update is a snapshot.
      this.position = undefined;
      await this.apply(from === undefined ? await this.compare(rows) : rows);
      this.position = to;
      const received = new Set(rows.map(addressOf));
      this.unsent = this.unsent.filter((row) => !received.has(addressOf(row)));
    }
    return { isApplied: true, revocations: this.unsent };
  }

  private async compare(snapshot: readonly RowChange[]): Promise<RowChange[]> {
    const { db, sealer, clock, formerNames } = this.core;
    const { region } = formerNames;
    if (!snapshot.some(({ kind, row }) => kind === 'region' && row?.id === region))
      throw staleHome(region);
    const present = await new RowStore(db, sealer).readAll();
    const known = new Set(snapshot.map(addressOf));
    this.unsent = present.filter(
      (change) =>
        change.kind === 'revocation' &&
        Number(change.row?.forget_at_us) > clock.earliestUs() &&
        !known.has(addressOf(change)),
    );
    return difference(present, [...snapshot, ...this.unsent]);
  }

  private async apply(changes: readonly RowChange[]): Promise<void> {
    if (changes.length === 0) return;
    const write = async (db: Tx) => {
      await new RowStore(db, this.core.sealer).apply(changes);
      await trimJournal(db);
    };
    await withoutInsertObserver(() => this.core.commit(write));
  }
}

const staleHome = (region: string): Failure =>
  new Failure(
    'conflict',
    'identity-home-stale',
    `Identity's home was restored to a time before region ${region} joined. In ${region}, run pileus region set ${region} --identity-home --force`,
  );
