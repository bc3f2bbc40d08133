/** Fences a deposed controller by making each northbound transaction depend on its term. */
import { Failure } from '#common';
import type { OvsdbClient } from '../ovsdb/client.ts';
import { mapOf } from '../ovsdb/values.ts';
import type { Database } from './applier.ts';

const key = 'pileus:term';

export function fencedByTerm(northbound: OvsdbClient, term: number): Database {
  return {
    get schema() {
      return northbound.schema;
    },
    rows: (table) => northbound.rows(table),
    transact: async (operations) =>
      await northbound.transact([...fenceOf(northbound, term), ...operations]),
  };
}

/** OVSDB cannot order map values, so this is a compare-and-set on the replica's term. */
function fenceOf(northbound: OvsdbClient, term: number): object[] {
  const table = 'NB_Global';
  const [row] = northbound.rows(table).values();
  const seen = row === undefined ? {} : mapOf(row.external_ids);
  if (Number(seen[key] ?? 0) > term)
    throw new Failure(
      'denied',
      'stale-term',
      `OVN follows the controller of term ${seen[key]}, and this one has term ${term}. See pileus status for the current controller`,
    );
  const columnOf = (ids: object) => ({ external_ids: ['map', Object.entries(ids)] });
  const rows = row === undefined ? [] : [columnOf(seen)];
  const next = columnOf({ ...seen, [key]: String(term) });
  return [
    { op: 'wait', table, timeout: 0, where: [], columns: ['external_ids'], until: '==', rows },
    { table, row: next, ...(row === undefined ? { op: 'insert' } : { op: 'update', where: [] }) },
  ];
}
