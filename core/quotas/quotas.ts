/**
 * Quota reservations. Each is written under its resource's ID in the transaction that creates the
 * resource, so usage cannot drift, and reserving and releasing are idempotent.
 */
import { type Expression, sql, type Transaction } from 'kysely';
import { Failure } from '#common';
import {
  type AnyTransaction,
  deleteRows,
  findRow,
  findRows,
  type State,
  sortedRows,
  tablesOf,
} from '#core/state';
import type { QuotaTables } from './migrations.ts';

export const unlimited = -1;

export interface QuotaDeclaration {
  /** Service and unit, such as `volume.gigabytes`. */
  readonly resource: string;
  /** Applies unless an operator has set a limit; `unlimited` for none. */
  readonly defaultLimit: number;
}

export type QuotaAmounts = Readonly<Record<string, number>>;

export interface QuotaUsage {
  readonly limit: number;
  readonly used: number;
}

export interface QuotaHolder {
  /** A project ID, or `user:ID` for per-user quotas. */
  readonly scope: string;
  readonly holder: string;
  /**
   * Selects other holders that show in the scope's usage, but leave this holder its whole limit.
   */
  readonly exempt?: Expression<{ readonly id: string }>;
}

export interface Quotas {
  /** Each service declares its quota resources when it is created. */
  add(declarations: readonly QuotaDeclaration[]): void;
  /**
   * Sets the holder's reservations, or fails `over-quota` with `resource`, `limit`, `used` and
   * `requested`. Under contention, begin the transaction with `{ lock: quotas.lockOf(scope) }`.
   */
  reserve(transaction: AnyTransaction, holder: QuotaHolder, amounts: QuotaAmounts): Promise<void>;
  /** Like `reserve`, for an existing resource: the scope may exceed its limit. */
  record(transaction: AnyTransaction, holder: QuotaHolder, amounts: QuotaAmounts): Promise<void>;
  release(transaction: AnyTransaction, holder: string): Promise<void>;
  /** Excludes a soft-deleted resource from usage, if it fits into `multiple` times the limits. */
  setAside(transaction: AnyTransaction, holder: string, multiple: number): Promise<void>;
  /** Undoes `setAside`, as `reserve` also does. Fails over quota unless `mayExceed` is set. */
  reinstate(
    transaction: AnyTransaction,
    holder: string,
    options?: { readonly mayExceed?: boolean },
  ): Promise<void>;
  /** The lock that serializes a scope's changes, which avoids transaction retries. */
  lockOf(scope: string): string;
  usage(scope: string, service?: string): Promise<Readonly<Record<string, QuotaUsage>>>;
  /** Each holder's reservation of one resource, without the reservations that are set aside. */
  holdings(scope: string, resource: string): Promise<ReadonlyMap<string, number>>;
  /** The scope '' sets the defaults. An undefined limit reverts to the default. */
  setLimits(scope: string, limits: Readonly<Record<string, number | undefined>>): Promise<void>;
  clearLimits(scope: string, service?: string): Promise<void>;
  /** Inside a transaction, pass that transaction. */
  limits(scope: string, service?: string, transaction?: AnyTransaction): Promise<QuotaAmounts>;
  listLimits(service: string): Promise<ReadonlyMap<string, QuotaAmounts>>;
  declared(service?: string): readonly QuotaDeclaration[];
}

type Tx = Transaction<QuotaTables>;
type Reservation = QuotaTables['quota_reservation'];

/** Reservations that are set aside are stored under their scope with this prefix. */
const asidePrefix = 'aside:';

export function createQuotas(state: State): Quotas {
  return new StoredQuotas(state);
}

class StoredQuotas implements Quotas {
  private readonly state: State;
  private readonly defaults = new Map<string, number>();

  constructor(state: State) {
    this.state = state;
  }

  add(declarations: readonly QuotaDeclaration[]): void {
    for (const { resource, defaultLimit } of declarations)
      this.defaults.set(resource, defaultLimit);
  }

  private get db() {
    return this.state.db.$extendTables<QuotaTables>();
  }

  lockOf(scope: string): string {
    return `quota ${scope}`;
  }

  async reserve(
    transaction: AnyTransaction,
    holder: QuotaHolder,
    amounts: QuotaAmounts,
  ): Promise<void> {
    const tx = tablesOf<QuotaTables>(transaction);
    // A fixed lock order prevents deadlocks.
    for (const resource of Object.keys(amounts).sort())
      await this.reserveOne(tx, holder, resource, amounts[resource] ?? 0);
  }

  async record(
    transaction: AnyTransaction,
    { scope, holder }: QuotaHolder,
    amounts: QuotaAmounts,
  ): Promise<void> {
    const tx = tablesOf<QuotaTables>(transaction);
    await this.release(tx, holder);
    for (const resource of Object.keys(amounts).sort()) {
      const amount = amounts[resource] ?? 0;
      this.check(resource, amount);
      await count(tx, { holder, resource, scope, amount }, amount);
    }
  }

  private async reserveOne(
    tx: Tx,
    owner: QuotaHolder,
    resource: string,
    amount: number,
  ): Promise<void> {
    const { scope, holder, exempt } = owner;
    this.check(resource, amount);
    const held = await findRow(tx, 'quota_reservation', { holder, resource }, ['amount', 'scope']);
    if (held?.scope.startsWith(asidePrefix) === true) {
      await this.reinstate(tx, holder);
      return await this.reserveOne(tx, owner, resource, amount);
    }
    const more = amount - (held?.amount ?? 0);
    if (more === 0 && held !== undefined) return;
    await this.grow(tx, { holder, resource, scope, amount }, more, exempt);
  }

  private async grow(
    tx: Tx,
    reservation: Reservation,
    more: number,
    exempt?: QuotaHolder['exempt'],
  ): Promise<void> {
    const { scope, resource } = reservation;
    let used = await count(tx, reservation, more);
    // The row is locked until the commit, so no other reservation can intervene.
    const limit = await this.limitOf(tx, scope, resource);
    if (more <= 0 || limit === unlimited) return;
    if (used > limit && exempt !== undefined) used -= await exemptUsage(tx, reservation, exempt);
    if (used > limit) {
      const facts = { resource, limit, used: used - more, requested: more, scope };
      throw new Failure(
        'conflict',
        'over-quota',
        'Quota exceeded. Delete unused resources, or ask an administrator to raise the quota',
        { facts },
      );
    }
  }

  async setAside(transaction: AnyTransaction, holder: string, multiple: number): Promise<void> {
    const tx = tablesOf<QuotaTables>(transaction);
    const rows = await reservationsOf(tx, holder);
    if (multiple === 0 || rows.some(({ scope }) => scope.startsWith(asidePrefix))) return;
    for (const { scope, resource, amount } of rows) {
      const limit = await this.limitOf(tx, scope, resource);
      const aside = await findRow(tx, 'quota_usage', { scope: asidePrefix + scope, resource }, [
        'used',
      ]);
      if (limit !== unlimited && (aside?.used ?? 0) + amount > limit * multiple) return;
    }
    await this.release(tx, holder);
    for (const row of rows) await count(tx, { ...row, scope: asidePrefix + row.scope }, row.amount);
  }

  async reinstate(
    transaction: AnyTransaction,
    holder: string,
    { mayExceed = false } = {},
  ): Promise<void> {
    const tx = tablesOf<QuotaTables>(transaction);
    const rows = await reservationsOf(tx, holder);
    if (!rows.some(({ scope }) => scope.startsWith(asidePrefix))) return;
    await this.release(tx, holder);
    for (const { scope, resource, amount } of rows) {
      const reservation = { holder, resource, amount, scope: scope.replace(asidePrefix, '') };
      if (mayExceed) await count(tx, reservation, amount);
      else await this.grow(tx, reservation, amount);
    }
  }

  private check(resource: string, amount: number): void {
    if (!this.defaults.has(resource) || !Number.isSafeInteger(amount) || amount < 0)
      throw new Failure(
        'bug',
        'bad-quota',
        'The quota name or amount is invalid. Use a known resource and an integer',
        {
          facts: { resource, amount },
        },
      );
  }

  private async limitOf(tx: Tx, scope: string, resource: string): Promise<number> {
    const rows = await tx
      .selectFrom('quota_limit')
      .select(['scope', 'amount'])
      .where('scope', 'in', [scope, ''])
      .where('resource', '=', resource)
      .execute();
    const own = rows.find((row) => row.scope === scope) ?? rows[0];
    return own?.amount ?? this.defaults.get(resource) ?? 0;
  }

  async release(transaction: AnyTransaction, holder: string): Promise<void> {
    const tx = tablesOf<QuotaTables>(transaction);
    const released = await tx
      .deleteFrom('quota_reservation')
      .where('holder', '=', holder)
      .returningAll()
      .execute();
    for (const { scope, resource, amount } of released.sort((a, b) =>
      a.resource < b.resource ? -1 : 1,
    ))
      await tx
        .updateTable('quota_usage')
        .set((set) => ({ used: set('used', '-', amount) }))
        .where('scope', '=', scope)
        .where('resource', '=', resource)
        .execute();
  }

  async usage(scope: string, service?: string): Promise<Record<string, QuotaUsage>> {
    const limits = await this.limits(scope, service);
    const rows = await findRows(this.db, 'quota_usage', { scope });
    const used = new Map(rows.map((row) => [row.resource, row.used]));
    return Object.fromEntries(
      Object.entries(limits).map(([resource, limit]) => [
        resource,
        { limit, used: used.get(resource) ?? 0 },
      ]),
    );
  }

  async holdings(scope: string, resource: string): Promise<ReadonlyMap<string, number>> {
    const rows = await findRows(this.db, 'quota_reservation', { scope, resource });
    return new Map(rows.map(({ holder, amount }) => [holder, amount]));
  }

  async listLimits(service: string): Promise<ReadonlyMap<string, QuotaAmounts>> {
    const rows = await this.db
      .selectFrom('quota_limit')
      .selectAll()
      .where('scope', '<>', '')
      .orderBy('scope')
      .execute();
    const byScope = new Map<string, Record<string, number>>();
    for (const { scope, resource, amount } of rows)
      if (isOf(resource, service))
        byScope.set(scope, { ...byScope.get(scope), [resource]: amount });
    return byScope;
  }

  async limits(
    scope: string,
    service?: string,
    transaction?: AnyTransaction,
  ): Promise<QuotaAmounts> {
    const db = transaction === undefined ? this.db : tablesOf<QuotaTables>(transaction);
    const rows = await db
      .selectFrom('quota_limit')
      .selectAll()
      .where('scope', 'in', [scope, ''])
      // The defaults sort first, so the scope's own limits override them.
      .orderBy('scope')
      .execute();
    const limits = new Map(this.defaults);
    for (const row of rows) if (limits.has(row.resource)) limits.set(row.resource, row.amount);
    return Object.fromEntries([...limits].filter(([resource]) => isOf(resource, service)));
  }

  async setLimits(
    scope: string,
    limits: Readonly<Record<string, number | undefined>>,
  ): Promise<void> {
    await this.state.transaction(async (untyped) => {
      const tx = tablesOf<QuotaTables>(untyped);
      for (const [resource, amount] of Object.entries(limits)) {
        if (amount === undefined) {
          await deleteRows(tx, 'quota_limit', { scope, resource });
          continue;
        }
        if (amount !== unlimited) this.check(resource, amount);
        await tx
          .insertInto('quota_limit')
          .values({ scope, resource, amount })
          .onConflict((conflict) => conflict.columns(['scope', 'resource']).doUpdateSet({ amount }))
          .execute();
      }
    });
  }

  async clearLimits(scope: string, service?: string): Promise<void> {
    const resources = this.declared(service).map((one) => one.resource);
    await this.setLimits(scope, Object.fromEntries(resources.map((name) => [name, undefined])));
  }

  declared(service?: string): readonly QuotaDeclaration[] {
    return [...this.defaults]
      .filter(([resource]) => isOf(resource, service))
      .map(([resource, defaultLimit]) => ({ resource, defaultLimit }));
  }
}

const reservationsOf = (tx: Tx, holder: string): Promise<Reservation[]> =>
  sortedRows(tx, 'quota_reservation', { holder }, ['resource']);

async function exemptUsage(
  tx: Tx,
  { scope, resource, holder }: Reservation,
  exempt: Expression<{ readonly id: string }>,
): Promise<number> {
  const { total } = await tx
    .selectFrom('quota_reservation')
    .select((row) => row.fn.sum('amount').as('total'))
    .where(sql<boolean>`holder in ${exempt}`)
    .where((row) => row.and({ scope, resource }))
    .where('holder', '<>', holder)
    .executeTakeFirstOrThrow();
  return Number(total ?? 0);
}

/** Writes a reservation that has grown by `more`; returns the scope's new usage. */
async function count(tx: Tx, reservation: Reservation, more: number): Promise<number> {
  const { scope, resource, amount } = reservation;
  await tx
    .insertInto('quota_reservation')
    .values(reservation)
    .onConflict((conflict) => conflict.columns(['holder', 'resource']).doUpdateSet({ amount }))
    .execute();
  const { used } = await tx
    .insertInto('quota_usage')
    .values({ scope, resource, used: more })
    .onConflict((conflict) =>
      conflict
        .columns(['scope', 'resource'])
        .doUpdateSet((set) => ({ used: set('quota_usage.used', '+', more) })),
    )
    .returning('used')
    .executeTakeFirstOrThrow();
  return used;
}

function isOf(resource: string, service: string | undefined): boolean {
  return service === undefined || resource.startsWith(`${service}.`);
}
