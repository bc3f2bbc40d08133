/** Small documents of the S3 and Swift APIs, such as users and roles, by kind, owner and name. */
import { Buffer } from 'node:buffer';
import type { RowChange, RowRef, UpdateOptions } from '#cluster';
import type { ObjectContext } from './context.ts';
import type { Page } from './fields.ts';
import { encodeJsonRow, JsonRow } from './rows/json-row.ts';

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

export function createRecords({ tables }: Pick<ObjectContext, 'tables'>): Records {
  return {
    find: async (key) => {
      const row = await tables.get(refOf(key));
      return row === undefined ? undefined : new JsonRow('r', row.meta).text('text');
    },
    update: async (key, change, options) => {
      const decide: RowChange = (present) => {
        const before =
          present === undefined ? undefined : new JsonRow('r', present.meta).text('text');
        const text = change(before);
        if (text !== undefined)
          return { meta: encodeJsonRow('r', { text }), bytes: 0, body: Buffer.alloc(0) };
        return present === undefined ? 'keep' : 'delete';
      };
      await tables.update(refOf(key), decide, options);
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
        row === undefined
          ? []
          : [{ name: row.sort, text: new JsonRow('r', row.meta).text('text') }],
      );
      return { entries, more: page.more };
    },
  };
}
