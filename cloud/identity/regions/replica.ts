/** A region that is not identity's home. Its caller runs these methods one at a time. */
import { deleteRows, withoutInsertObserver } from '#cloud/state';
import { Failure } from '#common';
import type { IdentityCore, IdentityEvent, Tx } from '../core.ts';
import { awaitingUsers } from './former-names.ts';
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

/** Logouts, renewed federated logins, and the end of a removed region's token keys. */
const worksOffline = ({ kind, row }: RowChange): boolean =>
  kind === 'revocation' || kind === 'expiring_membership' || (kind === 'token_key' && row === null);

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

  /** False for a change that needs the home. */
  async applyOffline(changes: readonly RowChange[]): Promise<boolean> {
    if (!changes.every(worksOffline)) return false;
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
      await this.noteUsers();
      this.position = to;
      const received = new Set(rows.map(addressOf));
      this.unsent = this.unsent.filter((row) => !received.has(addressOf(row)));
    }
    return { isApplied: true, revocations: this.unsent };
  }

  private async noteUsers(): Promise<void> {
    const { db, formerNames } = this.core;
    if (formerNames.hasUsers) return;
    await deleteRows(db, 'identity_former_name', awaitingUsers);
    await formerNames.reload(db);
  }

  private async compare(snapshot: readonly RowChange[]): Promise<RowChange[]> {
    const { db, sealer, clock, formerNames } = this.core;
    const { region } = formerNames;
    const isOwn = ({ kind, row }: RowChange) =>
      kind === 'region' ? row?.id === region : formerNames.isRenamedProject(row?.id);
    if (!snapshot.some(isOwn)) throw staleHome(region, formerNames.hasUsers);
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

/** Only a region that has received the users can take the place of the home. */
function staleHome(region: string, hasUsers: boolean): Failure {
  const remedy = hasUsers
    ? `In ${region}, which still has the users of all regions, run pileus region set ${region} --identity-home --force`
    : `At the home, run pileus region remove ${region} --lost, and join ${region} again`;
  const message = `Identity's home has no record that region ${region} joined. ${remedy}`;
  return new Failure('conflict', 'identity-home-stale', message);
}
