/** Reads this region's versions, delete markers and deletions of one name, with their stamps. */
import type { ObjectContext, ObjectRef } from '#objects';
import {
  type Deletion,
  decodeDeletion,
  decodeRowVersion,
  deletionsOf,
  getRegions,
  isLeftover,
  listAll,
  NameVersions,
  publicVersionId,
  stampOf,
  type VersionRow,
  writePending,
} from '#objects/for-replicator';

export interface StampedVersion extends Deletion {
  /** Absent for a deletion. Only the head's row has its inline body. */
  readonly row?: VersionRow;
}

export interface NameState {
  /** Newest version first, then deletions, so that a peer never shows an old version as current. */
  readonly held: readonly StampedVersion[];
  /** Swift has made an older version current, or none, before the bucket had copies. */
  readonly isIrregular: boolean;
}

export async function readName(context: ObjectContext, ref: ObjectRef): Promise<NameState> {
  const versions = await NameVersions.read(context, ref, true);
  const { head } = versions;
  if (head !== undefined && decodeRowVersion(head.stored) === undefined)
    return { held: [heldOf(head)], isIrregular: false };
  const before = await rowsOf(versions);
  const deletions: Deletion[] = [];
  const records = { ...deletionsOf(getRegions(ref.container)), prefix: `${ref.name}\0` };
  for await (const row of listAll(context.tables, records)) deletions.push(decodeDeletion(row));
  // A record counts only if its version is absent after it was read.
  const after = (await versions.isUnchanged())
    ? []
    : await rowsOf(await NameVersions.read(context, ref, true));
  const rows = [...after, ...before].filter(({ version }) => version.kind !== 'absence');
  const byId = new Map<string, StampedVersion>();
  for (const held of [...rows.map(heldOf), ...deletions])
    if (!byId.has(held.versionId)) byId.set(held.versionId, held);
  const isIrregular = head?.version.restored === true || before[0]?.version.kind === 'absence';
  return { held: [...byId.values()], isIrregular };
}

export const heldOf = (row: VersionRow): StampedVersion => ({
  name: row.info.name,
  versionId: publicVersionId(row.version),
  stamp: stampOf(row.info),
  row,
});

async function rowsOf(versions: NameVersions): Promise<readonly VersionRow[]> {
  const { head } = versions;
  if (head?.pending?.insertedBody !== undefined) await writePending(versions);
  const rows: VersionRow[] = [];
  for await (const row of versions.all())
    if (!isLeftover(row.version, head?.version, false)) rows.push(row);
  return rows;
}
