/** The holders of each volume, in one row (docs/formats/volume-holders.md). */
import Type from 'typebox';
import { Compile } from 'typebox/schema';
import type { RowRef, StoredRow, Tables } from '#quorum';
import { headFailure, parseObject } from '../../engine/fields.ts';
import { attachmentTable } from '../attachments.ts';
import { type Holding, holderSchema, unheld } from './holding.ts';

const header = { format: 'pileus-volume-holders', version: 1 } as const;
const [text, flag] = [Type.String(), Type.Boolean()];

const holdersRow = Compile(
  Type.Object({
    format: Type.Literal(header.format),
    version: Type.Literal(header.version),
    generation: Type.Integer(),
    holders: Type.Array(holderSchema),
    fenced: Type.Array(text),
  }),
);

const writersRow = Compile(
  Type.Object({
    format: Type.Literal('pileus-volume-writers'),
    version: Type.Literal(1),
    writers: Type.Array(
      Type.Object({
        attachment: text,
        address: text,
        isShared: flag,
        isRemote: Type.Optional(flag),
        isFenced: flag,
        gateway: text,
      }),
    ),
  }),
);

export async function readHolding(tables: Tables, volume: string): Promise<Holding> {
  const get = (name: RowName) => tables.get(refOf(volume, name), { body: true });
  // The rows are read in this order, since a change stores the holders before it deletes the
  // writers.
  const writers = await get('writers');
  return withWriters(decode(await get('holders')), writers);
}

/** One compare-and-set. It may use the devices' reserve, so that a full cluster stays usable. */
export async function changeHolding(
  tables: Tables,
  volume: string,
  change: (present: Holding) => Holding,
): Promise<Holding> {
  const writers = await tables.get(refOf(volume, 'writers'), { body: true });
  let after = unheld;
  const next = (row: StoredRow | undefined) => {
    const stored = decode(row);
    after = change(withWriters(stored, writers));
    const body = encode(after);
    return body.equals(encode(stored)) ? 'keep' : { meta: Buffer.alloc(0), bytes: 0, body };
  };
  await tables.update(refOf(volume, 'holders'), next, { frees: true });
  if (writers !== undefined) await tables.delete(refOf(volume, 'writers'));
  return after;
}

export async function deleteHolding(tables: Tables, volume: string): Promise<void> {
  const remove = (row: StoredRow | undefined) => (row === undefined ? 'keep' : 'delete');
  for (const name of ['writers', 'holders'] as const)
    await tables.update(refOf(volume, name), remove, { frees: true });
}

type RowName = 'holders' | 'writers';

/**
 * These rows have no table of their own, which would stop the garbage collection of earlier
 * releases.
 */
function refOf(volume: string, name: RowName): RowRef {
  return { table: attachmentTable, partition: `${volume}/${name}`, sort: name };
}

const encode = ({ generation, holders, fenced }: Holding): Buffer =>
  Buffer.from(JSON.stringify({ ...header, generation, holders, fenced }));

function decode(row: StoredRow | undefined): Holding {
  if (row === undefined) return unheld;
  const json: unknown = parseObject(row.body?.toString('utf8') ?? '');
  if (!holdersRow.Check(json)) throw headFailure('holders');
  return { generation: json.generation, holders: json.holders, fenced: json.fenced };
}

/** A gateway of release 0.7 has served the volume last, so its writers are the plain holders. */
function withWriters(holding: Holding, row: StoredRow | undefined): Holding {
  if (row === undefined) return holding;
  const json: unknown = parseObject(row.body?.toString('utf8') ?? '');
  if (!writersRow.Check(json)) throw headFailure('writers');
  const { generation } = holding;
  const kept = holding.holders.filter(({ kind }) => kind !== 'export');
  const holders = new Map(kept.map((one) => [one.attachment, one]));
  const fenced = new Set(holding.fenced);
  const [kind, sinceUs, hasHungUp] = ['export', 0, false] as const;
  for (const { attachment, address: host, isRemote, isShared, isFenced, gateway } of json.writers) {
    const holder = { attachment, kind, host, generation, sinceUs, isShared, gateway, hasHungUp };
    if (isFenced) fenced.add(attachment);
    else if (!holders.has(attachment) && !holding.fenced.includes(attachment))
      holders.set(attachment, { ...holder, ...(isRemote && { isRemote }) });
  }
  const lost = [...fenced].filter((one) => !holders.has(one));
  return { generation, holders: [...holders.values()], fenced: lost };
}
