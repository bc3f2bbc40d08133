/** The rows that a reconciliation produces, with the constraints of identity's tables. */
import { type Fact, type FactKind, type Facts, factColumns } from '../facts/facts.ts';
import type { DiscardedChange } from './history.ts';
import { addressOf, type Kind, type Row, type RowChange } from './replicated-tables.ts';

/** A row that exists. The home gives the row a new version if the row has no version. */
export type StoredRow = RowChange & { readonly row: Row };

export interface Discard extends Pick<DiscardedChange, 'change' | 'reason'> {
  readonly stored: StoredRow;
}

/** The columns that refer to the ID of another row, with or without a foreign key. */
const references: Readonly<Record<string, readonly Kind[]>> = {
  user_id: ['user'],
  trustor_user_id: ['user'],
  trustee_user_id: ['user'],
  actor_id: ['user', 'group'],
  group_id: ['group'],
  role_id: ['role'],
  prior_role_id: ['role'],
  implied_role_id: ['role'],
  project_id: ['project'],
  domain_id: ['project'],
  parent_id: ['project'],
  target_id: ['project'],
  redelegated_trust_id: ['trust'],
  idp_id: ['provider'],
  mapping_id: ['mapping'],
  region_id: ['region'],
  parent_region_id: ['region'],
  service_id: ['service'],
  endpoint_id: ['endpoint'],
  endpoint_group_id: ['endpoint_group'],
  policy_id: ['policy'],
  registered_limit_id: ['registered_limit'],
};

const named = ['domain_id', 'name'];
const uniqueColumns: Partial<Record<Kind, readonly string[]>> = {
  project: named,
  user: named,
  group: named,
  role: named,
  application_credential: ['user_id', 'name'],
  credential: ['access_hash'],
  access_rule: ['user_id', 'service', 'method', 'path'],
  registered_limit: ['service_id', 'region_id', 'resource_name'],
  limit: ['registered_limit_id', 'target_id'],
};

const referencesOf = ({ row }: StoredRow): string[] =>
  Object.entries(row).flatMap(([column, id]) =>
    (references[column] ?? []).map((kind) => addressOf({ kind, key: JSON.stringify([id]) })),
  );

export class MergedRows {
  readonly discards: Discard[] = [];
  private readonly rows = new Map<string, StoredRow>();

  list(): StoredRow[] {
    return [...this.rows.values()];
  }

  keep(stored: StoredRow): void {
    this.rows.set(addressOf(stored), stored);
  }

  /** Keeps a row that neither region has in this form. */
  rewrite({ kind, key, row }: StoredRow, columns: Row = {}): void {
    this.keep({ kind, key, row: { ...row, ...columns } });
  }

  discard(stored: StoredRow, change: Discard['change'], reason: Discard['reason']): void {
    this.discards.push({ stored, change, reason });
  }

  /** Of two rows with one unique value, the home's row gets another name, or is dropped. */
  resolveDuplicates(home: ReadonlyMap<string, StoredRow>): void {
    const groups = Map.groupBy(this.rows.values(), (stored) => {
      const values = uniqueColumns[stored.kind]?.map((column) => stored.row[column]);
      const isConstrained = values?.some((value) => value !== null) === true;
      return isConstrained ? JSON.stringify([stored.kind, values]) : addressOf(stored);
    });
    const isAtHome = (stored: StoredRow) => Number(home.has(addressOf(stored)));
    for (const group of groups.values())
      for (const stored of group.sort((a, b) => isAtHome(a) - isAtHome(b)).slice(1)) {
        const { name, id } = stored.row;
        if (name === undefined) this.rows.delete(addressOf(stored));
        else this.rewrite(stored, { name: `${name}@${String(id).slice(0, 8)}` });
        this.discard(stored, name === undefined ? 'created' : 'changed', 'conflict');
      }
  }

  /** Drops the rows that refer to one of `known` that did not survive. */
  dropOrphans(known: ReadonlySet<string>): void {
    const isGone = (address: string) => known.has(address) && !this.rows.has(address);
    const orphans = this.list().filter((stored) => referencesOf(stored).some(isGone));
    for (const stored of orphans) {
      this.rows.delete(addressOf(stored));
      if (stored.kind !== 'password') this.discard(stored, 'created', 'conflict');
    }
    if (orphans.length > 0) this.dropOrphans(known);
  }
}

/** The row's name and what it belongs to, as an operator knows them. Never a secret. */
export function describeRow(stored: StoredRow, all: ReadonlyMap<string, StoredRow>): string {
  const { name, id } = stored.row;
  const owners = referencesOf(stored).flatMap((address) => {
    const other = all.get(address);
    if (other === undefined || other.row.id === 'default') return [];
    return `${other.kind} ${other.row.name ?? other.row.id}`;
  });
  const own = name ?? (stored.kind === 'password' ? undefined : id);
  return [...(own === undefined ? [] : [String(own)]), ...new Set(owners)].join(', ');
}

export function factsOf(rows: Iterable<StoredRow>): Facts {
  const lookupColumns: Partial<Record<string, readonly string[]>> = factColumns;
  const index = Map.groupBy(
    rows,
    ({ kind, row }) => `${kind} ${row[lookupColumns[kind]?.[0] ?? '']}`,
  );
  return {
    find: async <Wanted extends FactKind>(kind: Wanted, keys: readonly string[]) =>
      [...new Set(keys)]
        .flatMap((key) => index.get(`${kind} ${key}`) ?? [])
        .map(({ row }) => row as Fact<Wanted>),
  };
}
