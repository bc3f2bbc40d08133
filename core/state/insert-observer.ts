/** Reports the rows that a piece of work inserts, inside the inserting transactions. */
import { AsyncLocalStorage } from 'node:async_hooks';
import {
  InsertQueryNode,
  type KyselyPlugin,
  type OperationNode,
  PrimitiveValueListNode,
  type Transaction,
  ValueListNode,
  ValueNode,
  ValuesNode,
} from 'kysely';

/** The text columns of a new row. */
export type InsertedRow = Readonly<Record<string, string>>;

/** Called before a transaction with inserts commits. If it fails, so does the transaction. */
export type InsertObserver = (
  transaction: Transaction<unknown>,
  rows: readonly InsertedRow[],
) => Promise<void>;

interface Watch {
  observer: InsertObserver | undefined;
}

const watches = new AsyncLocalStorage<Watch>();
const inserted = new AsyncLocalStorage<InsertedRow[]>();

/** Runs `work`, and reports the inserts of its transactions to the observer until it ends. */
export async function observeInserts<T>(
  observer: InsertObserver,
  work: () => Promise<T>,
): Promise<T> {
  const watch: Watch = { observer };
  try {
    return await watches.run(watch, work);
  } finally {
    // Asynchronous work that outlives `work` is not observed.
    watch.observer = undefined;
  }
}

/** Runs bookkeeping whose own inserts must not be reported. */
export const withoutInsertObserver = <T>(work: () => Promise<T>): Promise<T> =>
  watches.run({ observer: undefined }, work);

export const withInsertReporting =
  <T>(work: (transaction: Transaction<unknown>) => Promise<T>) =>
  async (transaction: Transaction<unknown>): Promise<T> => {
    const watch = watches.getStore();
    if (watch?.observer === undefined) return work(transaction);
    const rows: InsertedRow[] = [];
    const result = await inserted.run(rows, () => work(transaction));
    if (rows.length > 0) await watch.observer?.(transaction, rows);
    return result;
  };

/** Sees every statement. Without an observer it costs one `AsyncLocalStorage` lookup. */
export const insertObserverPlugin: KyselyPlugin = {
  transformQuery: ({ node }) => {
    if (InsertQueryNode.is(node)) inserted.getStore()?.push(...rowsOf(node));
    return node;
  },
  transformResult: async ({ result }) => result,
};

function rowsOf({ columns = [], values }: InsertQueryNode): InsertedRow[] {
  if (values === undefined || !ValuesNode.is(values)) return [];
  return values.values.map((row) =>
    Object.fromEntries(
      columns.flatMap(({ column }, at): [string, string][] => {
        const value = PrimitiveValueListNode.is(row) ? row.values[at] : valueAt(row, at);
        return typeof value === 'string' ? [[column.name, value]] : [];
      }),
    ),
  );
}

function valueAt(row: OperationNode, at: number): unknown {
  const node = ValueListNode.is(row) ? row.values[at] : undefined;
  return node !== undefined && ValueNode.is(node) ? node.value : undefined;
}
