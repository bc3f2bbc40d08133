/** The document store: reads by ID or index, and writes of whole documents. */
import type { Kysely, Transaction } from 'kysely';
import type { NetworkTables } from '#core/schemas/network/migrations';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import type { Kind, Kinds, NewDocument } from './documents.ts';
import { type Lookup, lookupsOf } from './lookups.ts';

export type Db = Kysely<NetworkTables>;
export type Tx = Transaction<NetworkTables>;

type Row = NetworkTables['network_object'];

const chunk = 500;

export function documentOf<K extends Kind>(row: Row): Kinds[K] {
  return {
    // Written by `write` below, for this kind.
    ...(JSON.parse(row.document) as Kinds[K]),
    id: row.id,
    project_id: row.project_id,
    revision: Number(row.revision),
    createdAtUs: Number(row.created_at_us),
    updatedAtUs: Number(row.updated_at_us),
  };
}

export interface Where {
  readonly ids?: readonly string[];
  readonly projectId?: string;
  /** Index name, without the kind prefix → the values to match. */
  readonly by?: Readonly<Record<string, string | readonly string[]>>;
}

export async function find<K extends Kind>(
  db: Db,
  kind: K,
  id: string,
): Promise<Kinds[K] | undefined> {
  const row = await findRow(db, 'network_object', { id, kind });
  return row === undefined ? undefined : documentOf<K>(row);
}

export async function list<K extends Kind>(
  db: Db,
  kind: K,
  where: Where = {},
): Promise<Kinds[K][]> {
  if (where.ids !== undefined && where.ids.length > chunk)
    return await inChunks(db, kind, where, where.ids);
  const rows = select(db, kind, where)?.selectAll().orderBy('created_at_us').orderBy('id');
  return (await rows?.execute())?.map((row) => documentOf<K>(row)) ?? [];
}

/** Undefined if no document can match. */
export function select(db: Db, kind: Kind, where: Where) {
  if (where.ids?.length === 0) return undefined;
  let query = db.selectFrom('network_object').where('kind', '=', kind);
  if (where.ids !== undefined) query = query.where('id', 'in', where.ids);
  if (where.projectId !== undefined) query = query.where('project_id', '=', where.projectId);
  for (const [name, expected] of Object.entries(where.by ?? {})) {
    const values = typeof expected === 'string' ? [expected] : expected;
    if (values.length === 0) return undefined;
    query = query.where('id', 'in', (inner) =>
      inner
        .selectFrom('network_lookup')
        .select('object_id')
        .where('name', '=', `${kind}.${name}`)
        .where('value', 'in', values),
    );
  }
  return query;
}

async function inChunks<K extends Kind>(
  db: Db,
  kind: K,
  where: Where,
  ids: readonly string[],
): Promise<Kinds[K][]> {
  const documents: Kinds[K][] = [];
  for (let at = 0; at < ids.length; at += chunk)
    documents.push(...(await list(db, kind, { ...where, ids: ids.slice(at, at + chunk) })));
  return documents;
}

export async function insert<K extends Kind>(
  tx: Tx,
  kind: K,
  fresh: NewDocument<K>,
  nowUs: number,
): Promise<Kinds[K]> {
  const document = { ...fresh, revision: 0, createdAtUs: nowUs, updatedAtUs: nowUs } as Kinds[K];
  await insertRows(tx, 'network_object', {
    ...columnsOf(document),
    id: document.id,
    kind,
    created_at_us: nowUs,
  });
  await writeLookups(tx, document.id, lookupsOf(kind, document));
  return document;
}

export async function update<K extends Kind>(
  tx: Tx,
  kind: K,
  before: Kinds[K],
  changes: Partial<Kinds[K]>,
  nowUs: number,
): Promise<Kinds[K]> {
  const document = {
    ...before,
    ...changes,
    revision: before.revision + 1,
    updatedAtUs: nowUs,
  };
  await updateRows(tx, 'network_object', { id: before.id }, columnsOf(document));
  const old = lookupsOf(kind, before);
  const fresh = lookupsOf(kind, document);
  if (JSON.stringify(old) !== JSON.stringify(fresh)) {
    await deleteRows(tx, 'network_lookup', { object_id: before.id });
    await writeLookups(tx, before.id, fresh);
  }
  return document;
}

/** Increments the revision only, after a change of a child resource. */
export async function touch<K extends Kind>(
  tx: Tx,
  kind: K,
  id: string,
  nowUs: number,
): Promise<void> {
  await tx
    .updateTable('network_object')
    .set((row) => ({ revision: row('revision', '+', 1), updated_at_us: nowUs }))
    .where('id', '=', id)
    .where('kind', '=', kind)
    .execute();
}

/** Also deletes the document's claims and index entries. */
export async function remove(tx: Tx, id: string): Promise<void> {
  await deleteRows(tx, 'network_lookup', { object_id: id });
  await deleteRows(tx, 'network_claim', { object_id: id });
  await deleteRows(tx, 'network_object', { id });
}

function columnsOf(document: Kinds[Kind]) {
  const { id, project_id, revision, createdAtUs, updatedAtUs, ...rest } = document;
  return { project_id, revision, updated_at_us: updatedAtUs, document: JSON.stringify(rest) };
}

async function writeLookups(tx: Tx, id: string, lookups: readonly Lookup[]): Promise<void> {
  if (lookups.length === 0) return;
  await tx
    .insertInto('network_lookup')
    .values(lookups.map(({ name, value }) => ({ object_id: id, name, value })))
    .onConflict((conflict) => conflict.doNothing())
    .execute();
}

/** Reserves a unique value. False if it is already claimed. */
export async function claim(tx: Tx, scope: string, value: string, id: string): Promise<boolean> {
  const { numInsertedOrUpdatedRows } = await tx
    .insertInto('network_claim')
    .values({ scope, value, object_id: id })
    .onConflict((conflict) => conflict.columns(['scope', 'value']).doNothing())
    .executeTakeFirst();
  if ((numInsertedOrUpdatedRows ?? 0n) > 0n) return true;
  return (await claimant(tx, scope, value)) === id;
}

export async function claimant(db: Db, scope: string, value: string): Promise<string | undefined> {
  const row = await findRow(db, 'network_claim', { scope, value }, ['object_id']);
  return row?.object_id;
}

export async function unclaim(tx: Tx, scope: string, value: string, id: string): Promise<void> {
  await deleteRows(tx, 'network_claim', { scope, value, object_id: id });
}

export async function claimed(
  db: Db,
  scope: string,
  values: readonly string[],
): Promise<ReadonlySet<string>> {
  const rows = await db
    .selectFrom('network_claim')
    .select('value')
    .where('scope', '=', scope)
    .where('value', 'in', values)
    .execute();
  return new Set(rows.map((row) => row.value));
}

export async function countClaims(db: Db, scope: string): Promise<number> {
  const { count } = await db
    .selectFrom('network_claim')
    .select((row) => row.fn.countAll<number>().as('count'))
    .where('scope', '=', scope)
    .executeTakeFirstOrThrow();
  return Number(count);
}

export async function hasPortOrRouter(db: Db): Promise<boolean> {
  const row = await db
    .selectFrom('network_object')
    .select('id')
    .where('kind', 'in', ['port', 'router'])
    .limit(1)
    .executeTakeFirst();
  return row !== undefined;
}
