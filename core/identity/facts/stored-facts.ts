/** Reads authorization rows from the database: by key, all, or those changed since an epoch. */
import type { Kysely } from 'kysely';
import type { Db } from '../tables.ts';
import {
  type Fact,
  type FactEntry,
  type FactKind,
  type Facts,
  factColumns,
  factKinds,
} from './facts.ts';

type Row = Record<string, unknown>;

/** Keys per statement, far below the parameter limit of either engine. */
const keysMax = 500;
/** `identity_change` reaches at least this many epochs back. */
export const epochsLogged = 1_000;

export const factsIn = (db: Db): Facts => ({
  find: async <Kind extends FactKind>(kind: Kind, keys: readonly string[]) =>
    (await rowsWith(db, kind, keys)) as Fact<Kind>[],
});

export async function storedEpoch(db: Db): Promise<number> {
  const row = await db.selectFrom('identity_epoch').select('epoch').executeTakeFirst();
  return row?.epoch ?? 0;
}

export async function allFacts(db: Db): Promise<FactEntry[]> {
  const entries: FactEntry[] = [];
  for (const kind of factKinds) {
    const rows = await select(db, kind).where(factColumns[kind][0], 'is not', null).execute();
    for (const [key, group] of byKey(kind, rows)) entries.push([kind, key, group]);
  }
  return entries;
}

export async function factsChangedSince(db: Db, epoch: number): Promise<FactEntry[]> {
  const changes = await db
    .selectFrom('identity_change')
    .select(['kind', 'row_key'])
    .distinct()
    .where('epoch', '>', epoch)
    .execute();
  const entries: FactEntry[] = [];
  for (const kind of factKinds) {
    const keys = changes.filter((change) => change.kind === kind).map(({ row_key }) => row_key);
    const groups = byKey(kind, await rowsWith(db, kind, keys));
    for (const key of keys) entries.push([kind, key, groups.get(key) ?? []]);
  }
  return entries;
}

/** Call inside the change that reached `epoch`. */
export async function trimChanges(db: Db, epoch: number): Promise<void> {
  if (epoch % 100 !== 0) return;
  await db
    .deleteFrom('identity_change')
    .where('epoch', '<=', epoch - epochsLogged)
    .execute();
}

async function rowsWith(db: Db, kind: FactKind, keys: readonly string[]): Promise<Row[]> {
  const distinct = [...new Set(keys)];
  const pages: Row[][] = [];
  for (let at = 0; at < distinct.length; at += keysMax) {
    const page = distinct.slice(at, at + keysMax);
    pages.push(await select(db, kind).where(factColumns[kind][0], 'in', page).execute());
  }
  return pages.flat();
}

// Kysely cannot type a table that is chosen at run time; `Fact` ties the columns to the tables.
const select = (db: Db, kind: FactKind) =>
  (db as unknown as Kysely<Record<string, Row>>)
    .selectFrom(`identity_${kind}` as string)
    .select<string>(factColumns[kind]);

const byKey = (kind: FactKind, rows: readonly Row[]) =>
  Map.groupBy(rows, (row) => String(row[factColumns[kind][0]]));
