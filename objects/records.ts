import type { RowChange, RowRef, StoredRow, UpdateOptions } from '#quorum';
import type { ObjectContext } from './context.ts';
import type { Page } from './fields.ts';
import { JsonRow, jsonRowValue } from './rows/json-row.ts';

const table = 'dialect-record';

export interface RecordKey {
  readonly kind: string;
  readonly owner: string;
  readonly name: string;
}

export interface Records {
  find(key: RecordKey): Promise<string | undefined>;
  /** Atomic. `change` may run again, throws to refuse, and returns undefined to delete. */
  update(
    key: RecordKey,
    change: (present: string | undefined) => string | undefined,
    options?: Pick<UpdateOptions, 'frees'>,
  ): Promise<void>;
  /** Replaces the record whatever it holds, so that concurrent writers do not contend. */
  put(key: RecordKey, text: string, options?: Pick<UpdateOptions, 'frees'>): Promise<void>;
  /** Unconditional, like `put`. */
  delete(key: RecordKey): Promise<void>;
  count(of: { readonly kind: string; readonly owner: string }): Promise<number>;
  list(
    of: { readonly kind: string; readonly owner: string },
    page: { readonly after?: string; readonly limit: number },
  ): Promise<Page<{ readonly name: string; readonly text: string }>>;
}

function partitionOf({ kind, owner }: { readonly kind: string; readonly owner: string }): string {
  return `${kind} ${owner}`;
}

function refOf(key: RecordKey): RowRef {
  return { table, partition: partitionOf(key), sort: key.name };
}

const textOf = ({ meta }: StoredRow): string => new JsonRow('r', meta).text('text');

export function createRecords({ tables }: Pick<ObjectContext, 'tables'>): Records {
  return {
    find: async (key) => {
      const row = await tables.get(refOf(key));
      return row && textOf(row);
    },
    update: async (key, change, options) => {
      const decide: RowChange = (present) => {
        const text = change(present && textOf(present));
        if (text !== undefined) return jsonRowValue('r', { text });
        return present === undefined ? 'keep' : 'delete';
      };
      await tables.update(refOf(key), decide, options);
    },
    put: async (key, text, options) => {
      await tables.put(refOf(key), jsonRowValue('r', { text }), options);
    },
    delete: async (key) => {
      await tables.delete(refOf(key));
    },
    count: async (of) => (await tables.totals(table, partitionOf(of))).rows,
    list: async (of, { after, limit }) => {
      const page = await tables.list({
        table,
        partition: partitionOf(of),
        limit,
        ...(after === undefined ? {} : { marker: after }),
      });
      const entries = page.entries.flatMap(({ row }) =>
        row === undefined ? [] : [{ name: row.sort, text: textOf(row) }],
      );
      return { entries, more: page.more };
    },
  };
}
