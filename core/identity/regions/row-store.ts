/** Reads and writes the rows of all replicated tables alike, within one transaction. */
import type { Kysely } from 'kysely';
import { deleteRows } from '#core/state';
import type { AtRestCipher } from '../at-rest-cipher.ts';
import type { Db, VersionRow } from '../tables.ts';
import type { RowAddress } from './journal.ts';
import {
  addressOf,
  changeOf,
  type Kind,
  kinds,
  type Row,
  type RowChange,
  replicatedTables,
  rowsByAddress,
} from './replicated-tables.ts';

const rowsPerStatement = 500;

const tableOf = (kind: Kind): string => `identity_${kind}`;

export class RowStore {
  private readonly db: Kysely<Record<string, Row>>;
  private readonly typed: Db;
  private readonly sealer: AtRestCipher;

  constructor(db: Db, sealer: AtRestCipher) {
    // Kysely cannot type a table that is chosen at run time.
    this.db = db as unknown as Kysely<Record<string, Row>>;
    this.typed = db;
    this.sealer = sealer;
  }

  async readAll(): Promise<RowChange[]> {
    const all: RowChange[] = [];
    for (const kind of kinds)
      for (const row of await this.db.selectFrom(tableOf(kind)).selectAll().execute())
        all.push(changeOf(kind, this.convert('open', kind, row)));
    return withVersions(all, await this.typed.selectFrom('identity_version').selectAll().execute());
  }

  async read(addresses: readonly RowAddress[]): Promise<RowChange[]> {
    const byAddress = new Map<string, Row>();
    const versions: VersionRow[] = [];
    for (const [kind, ofKind] of Map.groupBy(addresses, (address) => address.kind)) {
      const [column = ''] = replicatedTables[kind].key;
      for (const page of pages([...new Set(ofKind.map(({ key }): string => JSON.parse(key)[0]))])) {
        const rows = await this.db
          .selectFrom(tableOf(kind))
          .selectAll()
          .where(column, 'in', page)
          .execute();
        for (const row of rows) byAddress.set(addressOf(changeOf(kind, row)), row);
      }
      for (const page of pages(ofKind.map(({ key }) => key))) {
        const ofPage = this.typed.selectFrom('identity_version').where('kind', '=', kind);
        versions.push(...(await ofPage.where('row_key', 'in', page).selectAll().execute()));
      }
    }
    const rows = addresses.map(({ kind, key }) => {
      const row = byAddress.get(addressOf({ kind, key }));
      return { kind, key, row: row === undefined ? null : this.convert('open', kind, row) };
    });
    return withVersions(rows, versions);
  }

  /** Stores the versions that the changes have, and forgets the versions of deleted rows. */
  async writeVersions(changes: readonly RowChange[]): Promise<void> {
    const written = changes.flatMap(({ kind, key, row, version }) =>
      row === null || version === undefined
        ? []
        : { kind, row_key: key, version: JSON.stringify(version) },
    );
    for (const page of pages(written))
      await this.typed
        .insertInto('identity_version')
        .values(page)
        .onConflict((conflict) =>
          conflict
            .columns(['kind', 'row_key'])
            .doUpdateSet((set) => ({ version: set.ref('excluded.version') })),
        )
        .execute();
    for (const { kind, key, row } of changes)
      if (row === null) await deleteRows(this.typed, 'identity_version', { kind, row_key: key });
  }

  /**
   * Constraints are checked per statement, so this releases unique values, then writes parents
   * first, then deletes children first.
   */
  async apply(changes: readonly RowChange[]): Promise<void> {
    const before = rowsByAddress(await this.read(changes));
    const pairs = changes.map((change) => ({
      ...change,
      old: before.get(addressOf(change)) ?? null,
    }));
    for (const { kind, old } of pairs) if (old !== null) await this.release(kind, old);
    const byKind = Map.groupBy(pairs, ({ kind }) => kind);
    for (const kind of kinds) {
      const rows = (byKind.get(kind) ?? []).flatMap(({ row, old }) =>
        row === null ? [] : [withActivity(row, old)],
      );
      for (const page of pages(parentsFirst(kind, rows))) await this.upsert(kind, page);
    }
    for (const kind of kinds.toReversed()) {
      const rows = (byKind.get(kind) ?? []).flatMap(({ row, old }) =>
        row === null && old !== null ? [old] : [],
      );
      for (const row of parentsFirst(kind, rows).reverse()) await this.delete(kind, row);
    }
    await this.writeVersions(changes);
  }

  private async release(kind: Kind, row: Row): Promise<void> {
    // A limit's unique columns are foreign keys, and no row refers to a limit.
    if (kind === 'limit') return this.delete(kind, row);
    const { unique } = replicatedTables[kind];
    if (unique === undefined) return;
    const id = String(row.id);
    await this.db
      .updateTable(tableOf(kind))
      .set({ [unique]: `\u0001${id}` })
      .where('id', '=', id)
      .execute();
  }

  private async upsert(kind: Kind, rows: readonly Row[]): Promise<void> {
    const columns = Object.keys(rows[0] ?? {});
    await this.db
      .insertInto(tableOf(kind))
      .values(rows.map((row) => this.convert('seal', kind, row)))
      .onConflict((conflict) =>
        conflict
          .columns(replicatedTables[kind].key)
          .doUpdateSet((set) =>
            Object.fromEntries(columns.map((column) => [column, set.ref(`excluded.${column}`)])),
          ),
      )
      .execute();
  }

  private async delete(kind: Kind, row: Row): Promise<void> {
    let query = this.db.deleteFrom(tableOf(kind));
    for (const column of replicatedTables[kind].key)
      query = query.where(column, '=', row[column] ?? null);
    await query.execute();
  }

  private convert(direction: 'open' | 'seal', kind: Kind, row: Row): Row {
    const { sealed } = replicatedTables[kind];
    const purpose = sealed?.purpose(row);
    if (sealed === undefined || purpose === undefined) return row;
    return { ...row, [sealed.column]: this.sealer[direction](purpose, String(row[sealed.column])) };
  }
}

function withVersions(rows: readonly RowChange[], versions: readonly VersionRow[]): RowChange[] {
  const byAddress = new Map(versions.map((one) => [`${one.kind} ${one.row_key}`, one.version]));
  return rows.map((change) => {
    const version = change.row === null ? undefined : byAddress.get(addressOf(change));
    return version === undefined ? change : { ...change, version: JSON.parse(version) };
  });
}

/** Each region records its own logins; an older remote time must not make a user inactive. */
const withActivity = (row: Row, old: Row | null): Row =>
  Number(old?.last_active_at_us) > Number(row.last_active_at_us)
    ? { ...row, last_active_at_us: Number(old?.last_active_at_us) }
    : row;

function parentsFirst(kind: Kind, rows: readonly Row[]): Row[] {
  const { parents } = replicatedTables[kind];
  if (parents === undefined) return [...rows];
  const unvisited = new Map(rows.map((row) => [row.id, row]));
  const visit = (id: Row[string] | undefined): Row[] => {
    const row = unvisited.get(id);
    unvisited.delete(id);
    return row === undefined ? [] : [...parents.flatMap((column) => visit(row[column])), row];
  };
  return rows.flatMap((row) => visit(row.id));
}

function* pages<T>(all: readonly T[]): Generator<T[]> {
  for (let at = 0; at < all.length; at += rowsPerStatement)
    yield all.slice(at, at + rowsPerStatement);
}
