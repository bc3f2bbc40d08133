/** A region that is not identity's home. Its caller runs these methods one at a time. */

import { assert, Failure } from '#common';
import { deleteRows, withoutInsertObserver } from '#core/state';
import type { IdentityCore, IdentityEvent, Tx } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { contentOf, digestsOf, partitionOf, rootOf } from './digests.ts';
import { awaitingUsers } from './former-names.ts';
import { readBranches, writeBranches } from './history.ts';
import { journalSince, trimJournal } from './journal.ts';
import type { Position, Receipt, Summary, Update } from './region-link.ts';
import {
  addressOf,
  decodeChanges,
  difference,
  encodeChanges,
  type RowChange,
  rowsByAddress,
} from './replicated-tables.ts';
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

interface Applied {
  readonly rows: readonly RowChange[];
  readonly branches?: Update['branches'];
}

const refusal: Receipt = { isApplied: false, revocations: [] };

const rollback = new Error('rehearsal');

export class Replica {
  /** In memory only, so that each start compares all rows with the home's. */
  position: Position | undefined;
  private readonly core: IdentityCore;
  /** Revocations that the home does not have. Each comparison finds them again. */
  private unsent: readonly RowChange[] = [];

  constructor(core: IdentityCore) {
    this.core = core;
  }

  /** The home has everything that this region has. */
  get isInSync(): boolean {
    return this.position !== undefined && this.unsent.length === 0;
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
    await this.apply({ rows: changes });
    return true;
  }

  async summarize(): Promise<Summary> {
    const { rows, branches, epoch } = await this.readAll();
    return {
      basis: epoch,
      branches: branches.map(({ id, seq }) => ({ id, seq })),
      digests: [...digestsOf(rows)],
    };
  }

  async history() {
    const { rows, branches } = await this.readAll();
    return { rows: encodeChanges(rows), branches };
  }

  async receive(update: Update): Promise<Receipt> {
    const { to, from, changes, branches } = update;
    if (from === undefined) return this.replaceRows(update);
    // A home that continues from an earlier epoch has been rolled back, or has missed a receipt.
    if (this.position?.run !== to.run || this.position.epoch !== from) {
      this.position = undefined;
      return refusal;
    }
    if (changes !== undefined) {
      const rows = decodeChanges(changes);
      // If this fails, the next update is a comparison.
      this.position = undefined;
      await this.apply({ rows, branches });
      this.position = to;
      const received = new Set(rows.map(addressOf));
      this.unsent = this.unsent.filter((row) => !received.has(addressOf(row)));
    }
    return { isApplied: true, revocations: this.unsent };
  }

  /**
   * Invariant: rows are replaced only if the home has seen all their changes. The home has
   * reconciled the changes of the summary, and `basis` shows that there are no others.
   */
  private async replaceRows({ to, changes, branches, repair }: Update): Promise<Receipt> {
    const { clock } = this.core;
    assert(repair !== undefined, 'an update that builds on no epoch is a repair');
    const { rows: present, epoch } = await this.readAll();
    const replaced = new Set(repair.partitions);
    const desired = [
      ...present.filter((row) => !replaced.has(partitionOf(row))),
      ...(changes === undefined ? [] : decodeChanges(changes)),
    ];
    if (repair.basis !== epoch || repair.root !== rootOf(digestsOf(desired))) return refusal;
    this.position = undefined;
    this.requireOwnRows(desired);
    const known = new Set(desired.map(addressOf));
    this.unsent = present.filter(
      (change) =>
        change.kind === 'revocation' &&
        Number(change.row?.forget_at_us) > clock.earliestUs() &&
        !known.has(addressOf(change)),
    );
    const rows = difference(present, [...desired, ...this.unsent]);
    await this.apply({ rows, branches });
    await this.noteUsers();
    this.position = to;
    const before = rowsByAddress(present);
    const repaired = rows.filter(
      (one) => contentOf(one.row) !== contentOf(before.get(addressOf(one)) ?? null),
    );
    const differences = repaired.length + this.unsent.length;
    return { isApplied: true, revocations: this.unsent, differences };
  }

  private readAll() {
    return this.core.transaction(async (db) => ({
      rows: await new RowStore(db, this.core.sealer).readAll(),
      branches: await readBranches(db),
      epoch: await storedEpoch(db),
    }));
  }

  private requireOwnRows(rows: readonly RowChange[]): void {
    const { formerNames } = this.core;
    const isOwn = ({ kind, row }: RowChange) =>
      kind === 'region'
        ? row?.id === formerNames.region
        : kind === 'project' && formerNames.isRenamedProject(row?.id);
    if (!rows.some(isOwn)) throw staleHome(formerNames.region, formerNames.hasUsers);
  }

  async noteUsers(): Promise<void> {
    const { db, formerNames } = this.core;
    if (formerNames.hasUsers) return;
    await deleteRows(db, 'identity_former_name', awaitingUsers);
    await formerNames.reload(db);
  }

  private async apply({ rows, branches = [] }: Applied): Promise<void> {
    if (rows.length + branches.length === 0) return;
    const write = async (db: Tx) => {
      await new RowStore(db, this.core.sealer).apply(rows);
      await writeBranches(db, branches);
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
