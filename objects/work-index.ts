/** The work index: the containers that each background job must visit, and its cursor. */
import { Buffer } from 'node:buffer';
import type { RowRef, RowValue } from '#quorum';
import type { ContainerName } from './containers/container-name.ts';
import type { Container } from './containers/container-service.ts';
import type { ObjectContext } from './context.ts';
import type { Page } from './fields.ts';
import { encodeJsonRow, JsonRow } from './rows/json-row.ts';
import { retryUnknownOutcome } from './rows/retry-unknown-outcome.ts';

const workIndexTable = 'object-duty';
/** Lifecycle rules are a way to empty full storage, and these rows are few. */
const usesReserve = { frees: true };

export interface WorkIndex {
  /** Idempotent. `kind` names the work, such as `lifecycle`. */
  ensure(kind: string, container: ContainerName): Promise<void>;
  drop(kind: string, container: ContainerName): Promise<void>;
  list(kind: string, after: ContainerName | undefined, limit: number): Promise<Page<ContainerName>>;
  count(kind: string): Promise<number>;
  /** The text that `writeCursor` last stored under this name. */
  readCursor(name: string): Promise<string | undefined>;
  writeCursor(name: string, text: string): Promise<void>;
}

export function containerNameOf({ account, name }: Container): ContainerName {
  return { account, name };
}

export async function* indexedContainers(
  index: WorkIndex,
  kind: string,
  start?: ContainerName,
): AsyncIterable<ContainerName> {
  for (let after = start; ;) {
    const { entries, more } = await index.list(kind, after, 1_000);
    yield* entries;
    if (!more) return;
    after = entries.at(-1);
  }
}

function entryRef(kind: string, { account, name }: ContainerName): RowRef {
  return { table: workIndexTable, partition: kind, sort: `${account}/${name}` };
}

function noteRef(name: string): RowRef {
  return { table: workIndexTable, partition: `note ${name}`, sort: '' };
}

function rowOf(text: string): RowValue {
  return { meta: encodeJsonRow('d', { text }), bytes: 0, body: Buffer.alloc(0) };
}

export function createWorkIndex({ tables }: Pick<ObjectContext, 'tables'>): WorkIndex {
  return {
    ensure: async (kind, container) => {
      // A request and a job on another member may add the entry at the same time.
      const ref = entryRef(kind, container);
      await retryUnknownOutcome(() => tables.put(ref, rowOf(''), usesReserve));
    },
    drop: async (kind, container) => {
      await tables.delete(entryRef(kind, container));
    },
    list: async (kind, after, limit) => {
      const page = await tables.list({
        table: workIndexTable,
        partition: kind,
        limit,
        ...(after === undefined ? {} : { marker: entryRef(kind, after).sort }),
      });
      const entries = page.entries.flatMap(({ row }) =>
        row === undefined ? [] : [parseSortKey(row.sort)],
      );
      return { entries, more: page.more };
    },
    count: async (kind) => (await tables.totals(workIndexTable, kind)).rows,
    readCursor: async (name) => {
      const row = await tables.get(noteRef(name));
      return row === undefined ? undefined : new JsonRow('d', row.meta).text('text');
    },
    writeCursor: async (name, text) => {
      await tables.put(noteRef(name), rowOf(text), usesReserve);
    },
  };
}

/** Neither account nor container names contain a slash. */
function parseSortKey(sort: string): ContainerName {
  const slash = sort.indexOf('/');
  return { account: sort.slice(0, slash), name: sort.slice(slash + 1) };
}
