/** Which volumes a project has: a row for each under the project's partition key, written before the volume and deleted after it. */
import type { RowRef, Tables } from '#cluster';
import { Fields, parseObject } from '../volume/fields.ts';
import type { VolumeHead } from '../volume/head/head.ts';
import { findHead } from '../volume/head/head-row.ts';

const indexTable = 'volume-index';
const pageRows = 1000;

export interface IndexEntry {
  readonly id: string;
  readonly name: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
}

function indexRef(project: string, id: string): RowRef {
  return { table: indexTable, partition: project, sort: id };
}

export async function putIndex(tables: Tables, head: VolumeHead): Promise<void> {
  const { project, id, name, sizeBytes, createdUs } = head;
  const entry: IndexEntry = { id, name, sizeBytes, createdUs };
  const meta = Buffer.from(JSON.stringify({ format: 'pileus-volume-index', version: 1, ...entry }));
  await tables.put(indexRef(project, id), { meta, bytes: sizeBytes, body: Buffer.alloc(0) });
}

/**
 * The row may by now be that of another volume with this id. This looks at the head after deleting the row, and a maker looks at the row after writing
 * the head (`keepListed`): so one of the two puts it back.
 */
export async function deleteIndex(
  tables: Tables,
  { project, id }: Pick<VolumeHead, 'project' | 'id'>,
): Promise<void> {
  await tables.delete(indexRef(project, id));
  const present = await findHead(tables, id);
  if (present?.project !== project) return;
  if (present.state === 'creating' || present.state === 'ready') await putIndex(tables, present);
}

export async function keepListed(tables: Tables, head: VolumeHead): Promise<void> {
  if ((await tables.get(indexRef(head.project, head.id))) === undefined)
    await putIndex(tables, head);
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** Ask for what follows this; undefined at the end. */
  readonly next: string | undefined;
}

export async function pageIndex(
  tables: Tables,
  project: string,
  marker: string | undefined,
  limit = pageRows,
): Promise<IndexPage> {
  const page = await tables.list({
    table: indexTable,
    partition: project,
    limit,
    ...(marker === undefined ? {} : { marker }),
  });
  const entries: IndexEntry[] = [];
  for (const { row } of page.entries) {
    if (row === undefined) continue;
    const fields = new Fields(parseObject(row.meta.toString('utf8')));
    entries.push({
      id: fields.text('id'),
      name: fields.text('name'),
      sizeBytes: fields.whole('sizeBytes'),
      createdUs: fields.whole('createdUs'),
    });
  }
  return { entries, next: page.more ? entries.at(-1)?.id : undefined };
}

/** All of a project's volumes of this name; names need not be unique. */
export async function idsByName(tables: Tables, project: string, name: string): Promise<string[]> {
  const ids: string[] = [];
  let marker: string | undefined;
  do {
    const page = await pageIndex(tables, project, marker);
    for (const entry of page.entries) if (entry.name === name) ids.push(entry.id);
    marker = page.next;
  } while (marker !== undefined && ids.length < 2);
  return ids;
}
