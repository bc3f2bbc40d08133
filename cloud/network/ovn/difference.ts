/** Computes the transaction that turns the northbound database into the desired rows. */
import type { Schema } from '../ovsdb/schema.ts';
import {
  canonicalValue,
  canonicalWire,
  mapOf,
  type Row,
  type Value,
  wireOf,
} from '../ovsdb/values.ts';
import { type Desired, type DesiredRow, keyName, managedColumns } from './desired.ts';
import { reachableRows } from './reachable-rows.ts';

export interface Replica {
  rows(table: string): ReadonlyMap<string, Row>;
}

export interface Difference {
  readonly operations: readonly object[];
  /** Keys of inserted and updated rows, each after a row that references it. */
  readonly touched: readonly string[];
  readonly removed: number;
}

export interface DiffOptions {
  readonly schema: Schema;
  /** Rows that are neither inserted nor updated. References to them stay valid. */
  readonly aside?: ReadonlySet<string>;
}

export function differenceOf(
  desired: Desired,
  replica: Replica,
  { schema, aside = new Set() }: DiffOptions,
): Difference {
  const { uuids, unknownRows } = matchRows(desired, replica);
  const reachable = reachableRows(desired, schema, (key) => aside.has(key) && !uuids.has(key));
  const uuidOf = (key: string) => uuids.get(key);
  const names = new Map<string, string>();
  for (const key of reachable) if (!uuids.has(key)) names.set(key, `row${names.size}`);
  const refOf = (key: string) => {
    const uuid = uuids.get(key);
    if (uuid !== undefined) return ['uuid', uuid] as const;
    const name = names.get(key);
    return name === undefined ? undefined : (['named-uuid', name] as const);
  };
  const operations: object[] = [];
  const touched: string[] = [];
  for (const key of reachable) {
    const { table, columns } = rowOf(desired, key);
    const uuid = uuids.get(key);
    const held = uuid === undefined ? undefined : replica.rows(table).get(uuid);
    const wrong = Object.entries(columns)
      .filter(([, value]) => !aside.has(key) || isReference(value))
      .map(([name, value]) => [name, withOnly(reachable, value)] as const)
      .filter(
        ([name, value]) =>
          held === undefined || canonicalValue(value, uuidOf) !== canonicalWire(held[name]),
      );
    if (uuid !== undefined && wrong.length === 0) continue;
    touched.push(key);
    const row = Object.fromEntries(wrong.map(([name, value]) => [name, wireOf(value, refOf)]));
    operations.push(
      uuid === undefined
        ? { op: 'insert', table, row, 'uuid-name': names.get(key) }
        : { op: 'update', table, where: [['_uuid', '==', ['uuid', uuid]]], row },
    );
  }
  for (const { table, uuid } of unknownRows)
    operations.push({ op: 'delete', table, where: [['_uuid', '==', ['uuid', uuid]]] });
  return { operations, touched, removed: unknownRows.length };
}

function rowOf(desired: Desired, key: string): DesiredRow {
  const row = desired.rows.get(key);
  if (row === undefined) throw new Error(`reference to the unknown OVN row ${key}`);
  return row;
}

const isReference = (value: Value): value is { readonly refs: readonly string[] } =>
  typeof value === 'object' && 'refs' in value;

const withOnly = (reachable: ReadonlySet<string>, value: Value): Value =>
  isReference(value) ? { refs: value.refs.filter((key) => reachable.has(key)) } : value;

/** We own the whole database, so unknown rows and duplicate keys are deleted. */
function matchRows(desired: Desired, replica: Replica) {
  const uuids = new Map<string, string>();
  const unknownRows: { table: string; uuid: string }[] = [];
  for (const table of Object.keys(managedColumns)) {
    for (const [uuid, row] of replica.rows(table)) {
      const key = mapOf(row.external_ids)[keyName];
      const desiredRow = key === undefined ? undefined : desired.rows.get(key);
      if (key === undefined || desiredRow?.table !== table || uuids.has(key))
        unknownRows.push({ table, uuid });
      else uuids.set(key, uuid);
    }
  }
  return { uuids, unknownRows };
}
