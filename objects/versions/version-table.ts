/**
 * Writes a head's decisions to the version table. Any process may do so, repeatedly and late.
 *
 * A row is written under the head's row version, in one round trip, and so loses against the writes
 * of every later head. If the row has a newer version for another reason (repair, a shard move,
 * purged tombstones), it is written by compare-and-set instead.
 */
import type { RowValue } from '#quorum';
import { epochOf, sameVersion, type Version } from '#wire';
import { objectFailure } from '../failures.ts';
import { versionRef } from '../rows/tables.ts';
import type { NameVersions } from './name-versions.ts';
import { type Entry, noncurrentValue, toVersionRow } from './version-rows.ts';

/** Tombstones block late writes for at least an hour, so an older head must not write. */
const headLifeMs = 1_800_000;
const attemptsMax = 20;

export function checkRecent({
  context,
  ref,
  readMs,
}: Pick<NameVersions, 'context' | 'ref' | 'readMs'>): void {
  if (context.clock.monotonicMs() - readMs <= headLifeMs) return;
  throw objectFailure('version-contended', 'The change of the object took too long; try it again', {
    facts: { object: ref.name },
  });
}

export async function writePending(versions: NameVersions): Promise<void> {
  const { head } = versions;
  if (head?.pending === undefined) return;
  const { deleted, replaced, insertedBody } = head.pending;
  const replace = async (meta: Buffer) => {
    const replacement = toVersionRow({ ...head.stored, meta });
    const { order } = replacement.version;
    const row = insertedBody ? { ...replacement, body: insertedBody } : await versions.at(order);
    if (row !== undefined) await store(versions, order, noncurrentValue(row), { frees: true });
  };
  await Promise.all([
    ...deleted.map((order) => store(versions, order, undefined, { frees: true })),
    replaced && replace(replaced),
  ]);
}

/** Copies the head's entry to the table, before the head is replaced. */
export async function archive(versions: NameVersions, entry: Entry, frees: boolean): Promise<void> {
  // `refreshCopy` may have used this stamp for another value.
  const isStampUsed = entry.version.hasCopy === true;
  await store(versions, entry.version.order, noncurrentValue(entry), { frees, isStampUsed });
}

/**
 * A restored version keeps its row in the table, where a listing with an earlier head expects it.
 * That row must not count its bytes twice, nor keep blobs that the version has dropped.
 */
export async function refreshCopy({ context, ref, head, stamp }: NameVersions): Promise<void> {
  if (head?.version.hasCopy !== true || stamp === undefined) return;
  const row = versionRef(ref.container, ref.name, head.version.order);
  const value = { ...noncurrentValue(head), bytes: 0 };
  await context.tables.putAt(row, value, { version: stamp, frees: true });
}

async function store(
  versions: NameVersions,
  order: string,
  value: RowValue | undefined,
  { frees, isStampUsed = false }: { readonly frees: boolean; readonly isStampUsed?: boolean },
): Promise<void> {
  const { context, ref, stamp } = versions;
  const row = { ...versionRef(ref.container, ref.name, order), epoch: epochOf(stamp) };
  const allow = () => checkRecent(versions);
  if (stamp !== undefined && !isStampUsed)
    if (await context.tables.putAt(row, value, { version: stamp, frees, allow })) return;
  // Where there is neither a row nor a tombstone, no later head has written anything.
  let expected: Version | undefined;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    let observed: Version | undefined;
    const change = (present: { readonly version: Version } | undefined, deletedAs?: Version) => {
      allow();
      observed = present?.version ?? deletedAs;
      return sameVersion(observed, expected) ? (value ?? 'delete-again') : 'keep';
    };
    const { changed } = await context.tables.update(row, change, { frees });
    // A head is replaced only after all that the head decided is in the table.
    if (changed || !(await versions.isUnchanged())) return;
    expected = observed;
  }
  throw tooManyChanges(versions);
}

export function tooManyChanges({ ref }: Pick<NameVersions, 'ref'>): Error {
  return objectFailure(
    'version-contended',
    'Too many requests change the object at once; try again',
    {
      facts: { object: ref.name },
    },
  );
}
