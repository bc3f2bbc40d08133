/** The index of a project's volumes. A row is written before its volume, and deleted after. */

import { Failure, renderBytes } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import type { RowRef, RowValue, Tables } from '#quorum';
import { sameVersion } from '#wire';
import { Fields, parseObject } from '../engine/fields.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { findCurrentHead, volumeIdOf } from './contents/content-row.ts';

export const indexTable = 'volume-index';
const pageRows = 1000;
const triesMax = 100;

export type IndexEntry = Pick<VolumeHead, 'id' | 'name' | 'sizeBytes' | 'createdUs'>;

function indexRef(project: string, id: string): RowRef {
  return { table: indexTable, partition: project, sort: id };
}

function rowOf(head: VolumeHead): RowValue {
  const { name, sizeBytes, createdUs } = head;
  const entry: IndexEntry = { id: volumeIdOf(head), name, sizeBytes, createdUs };
  const meta = Buffer.from(JSON.stringify({ format: 'pileus-volume-index', version: 1, ...entry }));
  return { meta, bytes: sizeBytes, body: Buffer.alloc(0) };
}

/** Call before writing the head. Replacements are not indexed: the content row lists them. */
export async function putIndex(tables: Tables, head: VolumeHead): Promise<void> {
  if (head.contentOf !== undefined) return;
  await tables.put(indexRef(head.project, head.id), rowOf(head));
}

/**
 * Updates or deletes the index row to match the head. The row is read before the head and replaced
 * only if unchanged, so a stalled process cannot undo a newer update.
 */
export async function settleIndex(
  tables: Tables,
  changed: Pick<VolumeHead, 'project' | 'id' | 'contentOf'>,
): Promise<void> {
  const { project } = changed;
  const id = volumeIdOf(changed);
  const ref = indexRef(project, id);
  for (let tries = 0; tries < triesMax; tries++) {
    let isSame = false;
    const seen = await tables.get(ref);
    const head = await findCurrentHead(tables, id);
    const isListed = head?.project === project && ['creating', 'ready'].includes(head.state);
    await tables.update(ref, (present) => {
      isSame = sameVersion(present?.version, seen?.version);
      if (!isSame) return 'keep';
      return isListed ? rowOf(head) : 'delete-again';
    });
    if (isSame) return;
  }
  const message = 'Too many concurrent changes to the volume. Retry the request';
  throw new Failure('conflict', 'update-contended', message, { facts: { volumeId: id } });
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** The marker for the next page; undefined on the last page. */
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

/** Fails if several volumes have the name. */
export async function findByName(
  tables: Tables,
  project: string,
  name: string,
): Promise<IndexEntry | undefined> {
  const named: IndexEntry[] = [];
  let marker: string | undefined;
  do {
    const page = await pageIndex(tables, project, marker);
    for (const entry of page.entries) if (entry.name === name) named.push(entry);
    marker = page.next;
  } while (marker !== undefined);
  const describe = ({ sizeBytes }: IndexEntry) => renderBytes(sizeBytes);
  return findOnlyMatch(named, { kind: 'volume', idOrName: name, describe });
}
