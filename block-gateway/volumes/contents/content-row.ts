/**
 * The row that maps a volume's ID to its content (docs/formats/volume-content.md). Heads, pins and
 * blobs belong to a content. The first content has the volume's ID and needs no row.
 */
import type { RowRef, Tables } from '#quorum';
import { Fields, headFailure, parseObject } from '../../engine/fields.ts';
import { isVolumeId, type VolumeHead } from '../../engine/head/head.ts';
import { findHead } from '../../engine/head/head-row.ts';

const contentTable = 'volume-content';
const format = 'pileus-volume-content';

export interface Contents {
  readonly current: string;
  /** The replacement that is being built. */
  readonly next?: string;
  /** The content that `current` replaced, retained while the swap can be undone. */
  readonly previous?: string;
  /** No longer needed, and not yet deleted. */
  readonly retired: readonly string[];
  /** Recently retired contents, newest first, which a late request must not restore. */
  readonly ended: readonly string[];
}

/** The user-visible ID of the volume that has this content. */
export const volumeIdOf = (head: Pick<VolumeHead, 'id' | 'contentOf'>): string =>
  head.contentOf ?? head.id;

export function contentRef(volumeId: string): RowRef {
  return { table: contentTable, partition: volumeId, sort: '' };
}

export async function findContents(
  tables: Tables,
  volumeId: string,
): Promise<Contents | undefined> {
  const row = isVolumeId(volumeId) ? await tables.get(contentRef(volumeId)) : undefined;
  return row === undefined ? undefined : decodeContents(row.meta);
}

export async function currentContent(tables: Tables, volumeId: string): Promise<string> {
  return (await findContents(tables, volumeId))?.current ?? volumeId;
}

/** The current content's head, in any state. Undefined for the ID of a replacement. */
export async function findCurrentHead(
  tables: Tables,
  volumeId: string,
): Promise<VolumeHead | undefined> {
  if (!isVolumeId(volumeId)) return undefined;
  for (let content = await currentContent(tables, volumeId); ;) {
    const head = await findHead(tables, content);
    if (head !== undefined && volumeIdOf(head) !== volumeId) return undefined;
    if (head?.state === 'ready') return head;
    // The content may have been replaced, and deleted, between the two reads.
    const later = await currentContent(tables, volumeId);
    if (later === content) return head;
    content = later;
  }
}

export function encodeContents(contents: Contents): Buffer {
  return Buffer.from(JSON.stringify({ format, version: 1, ...contents }));
}

export function decodeContents(meta: Buffer): Contents {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  if (fields.text('format') !== format || fields.whole('version') !== 1)
    throw headFailure('format');
  const next = fields.maybeText('next');
  const previous = fields.maybeText('previous');
  return {
    current: fields.text('current'),
    ...(next === undefined ? {} : { next }),
    ...(previous === undefined ? {} : { previous }),
    retired: fields.texts('retired'),
    ended: fields.texts('ended'),
  };
}
