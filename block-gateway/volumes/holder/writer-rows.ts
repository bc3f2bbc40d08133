/** The stored writers of each volume, in one row (docs/formats/volume-writers.md). */
import Type, { type Static } from 'typebox';
import { Compile } from 'typebox/schema';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { headFailure, parseObject } from '../../engine/fields.ts';
import { attachmentTable } from '../attachments.ts';

const format = 'pileus-volume-writers';
const writersMax = 64;

const writer = Type.Object({
  /** Empty for a client that named the volume by its ID. */
  attachment: Type.String(),
  /** Empty on a unix socket. */
  address: Type.String(),
  isRemote: Type.Boolean(),
  /** It neither fences other writers, nor is fenced by them. */
  isShared: Type.Boolean(),
  /** Another client has written since, so its cache is stale. */
  isFenced: Type.Boolean(),
  /** Where it last connected. */
  gateway: Type.String(),
});

const schema = Compile(
  Type.Object({
    format: Type.Literal(format),
    version: Type.Literal(1),
    writers: Type.Array(writer),
  }),
);

export type StoredWriter = Readonly<Static<typeof writer>>;
export type Origin = Pick<StoredWriter, 'attachment' | 'address'>;

export const isSameOrigin = (one: Origin, other: Origin): boolean =>
  one.attachment === other.attachment && one.address === other.address;

export async function readWriters(tables: Tables, volume: string): Promise<StoredWriter[]> {
  return decode(await tables.get(refOf(volume), { body: true }));
}

/** May use the devices' reserve, so that a full cluster stays readable. Returns the old list. */
export async function changeWriters(
  tables: Tables,
  volume: string,
  change: (present: readonly StoredWriter[]) => readonly StoredWriter[],
): Promise<readonly StoredWriter[]> {
  let before: readonly StoredWriter[] = [];
  const next = (row: StoredRow | undefined) => {
    before = decode(row);
    const writers = change(before).slice(-writersMax);
    if (JSON.stringify(writers) === JSON.stringify(before)) return 'keep';
    if (writers.length === 0) return 'delete';
    const body = Buffer.from(JSON.stringify({ format, version: 1, writers }));
    return { meta: Buffer.alloc(0), bytes: 0, body };
  };
  await tables.update(refOf(volume), next, { body: true, frees: true });
  return before;
}

/** Not a table of its own, which would stop the garbage collection of earlier releases. */
function refOf(volume: string): RowRef {
  return { table: attachmentTable, partition: `${volume}/writers`, sort: 'writers' };
}

function decode(row: StoredRow | undefined): StoredWriter[] {
  if (row === undefined) return [];
  const json: unknown = parseObject(row.body?.toString('utf8') ?? '');
  if (schema.Check(json)) return json.writers;
  throw headFailure('writers');
}
