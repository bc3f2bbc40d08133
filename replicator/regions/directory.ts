/**
 * The list of joined regions. Each region stores a copy, and heartbeats merge the copies: a region
 * alone changes its own entry, a removal is final for that ID, and the home of the highest term
 * wins. All functions are pure.
 */
import { type Static, Type } from 'typebox';
import { assert, Failure } from '#common';

export const regionsMax = 16;
export const addressesMax = 9;
const removedMax = 32;

const text = Type.String({ maxLength: 300 });
const identity = { id: text, name: text, fingerprint: text };

export const RegionEntry = Type.Object({
  ...identity,
  joinedAtUs: Type.Number(),
  revision: Type.Integer(),
  addresses: Type.Array(text, { maxItems: addressesMax }),
  api: text,
  dashboard: text,
});
export type RegionEntry = Static<typeof RegionEntry>;

/** Records of release 0.3 refer to regions only by name, which a replacement may reuse. */
const optionalId = Type.Optional(text);

const Removal = Type.Object({
  ...identity,
  successor: text,
  atUs: Type.Number(),
  successorId: optionalId,
});
type Removal = Static<typeof Removal>;

export const Directory = Type.Object({
  /** Chosen by the first region. A joining region that has the same ID was joined before. */
  id: text,
  regions: Type.Array(RegionEntry),
  removed: Type.Array(Removal),
  /** The one region in which users and projects can be changed. */
  home: Type.Object({ name: text, term: Type.Integer(), id: optionalId }),
});
export type Directory = Static<typeof Directory>;

const compare = (one: string, other: string): number => Number(one > other) - Number(one < other);

/** Keeps only the last of the entries with the same ID. */
const distinct = <T extends { id: string }>(all: readonly T[]): T[] => [
  ...new Map(all.map((entry) => [entry.id, entry])).values(),
];

export function mergeDirectories(own: Directory, other: Directory): Directory {
  const removals = [...own.removed, ...other.removed];
  const removed = distinct(
    removals.toSorted((a, b) => b.atUs - a.atUs || compare(a.successor, b.successor)),
  )
    .sort((a, b) => a.atUs - b.atUs || compare(a.id, b.id))
    .slice(-removedMax);
  const regions = distinct(
    // A region that was rolled back may use a revision twice.
    [...own.regions, ...other.regions].sort(
      (a, b) => a.revision - b.revision || compare(JSON.stringify(a), JSON.stringify(b)),
    ),
  )
    .filter(({ id }) => !removals.some((gone) => gone.id === id))
    .sort((a, b) => a.joinedAtUs - b.joinedAtUs || compare(a.id, b.id));
  const order =
    other.home.term - own.home.term ||
    compare(own.home.name, other.home.name) ||
    compare(own.home.id ?? '', other.home.id ?? '');
  const newest = order > 0 ? other.home : own.home;
  const isJoined = regions.some(({ name, id }) => name === newest.name && id === (newest.id ?? id));
  const home = isJoined
    ? newest
    : homeAt(regions, regions[0]?.name ?? newest.name, newest.term + 1);
  return { id: own.id, regions, removed, home };
}

export const withHome = (directory: Directory, name: string): Directory =>
  directory.home.name === name
    ? directory
    : { ...directory, home: homeAt(directory.regions, name, directory.home.term + 1) };

function homeAt(regions: readonly RegionEntry[], name: string, term: number): Directory['home'] {
  const id = regions.find((region) => region.name === name)?.id;
  return { name, term, ...(id && { id }) };
}

/** The joined region that inherits from a removed one, through successors that were removed too. */
export function successorOf({ regions, removed }: Directory, removal: Removal): RegionEntry {
  let gone = removal;
  // Concurrent removals may name each other as successors.
  for (let step = 0; step < removed.length; step++) {
    const { successor, successorId, atUs } = gone;
    const matches = ({ id, name }: Removal | RegionEntry): boolean =>
      successorId === undefined ? name === successor : id === successorId;
    const next = removed.find((one) => matches(one) && (successorId || one.atUs > atUs));
    const heir = next === undefined ? regions.find(matches) : undefined;
    if (heir !== undefined) return heir;
    gone = next ?? gone;
  }
  const [oldest] = regions;
  assert(oldest !== undefined, 'a directory has its own region');
  return oldest;
}

/** If identity's home is among the removed, the region `by` takes its place. */
export function withoutRegions(
  directory: Directory,
  ids: readonly string[],
  { by, atUs }: { readonly by: string; readonly atUs: number },
): Directory {
  const leaving = directory.regions.filter(({ id }) => ids.includes(id));
  const losesHome = leaving.some(({ name }) => name === directory.home.name);
  const next = losesHome ? withHome(directory, by) : directory;
  const successor = next.home.name;
  const successorId = next.regions.find(({ name }) => name === successor)?.id;
  // Removals are ordered by this time, and the previous removal may come from a clock that is
  // ahead.
  const orderedUs = Math.max(atUs, ...directory.removed.map((entry) => entry.atUs + 1));
  const removed = leaving.map(({ id, name, fingerprint }) => ({
    id,
    name,
    fingerprint,
    successor,
    atUs: orderedUs,
    ...(successorId && { successorId }),
  }));
  return mergeDirectories(next, { ...next, removed });
}

/** Returns the requested name or, if none was requested, the first free `region-N`. */
export function chooseName(requested: string | undefined, taken: readonly string[]): string {
  const isTaken = (name: string) => taken.some((one) => one.toLowerCase() === name.toLowerCase());
  if (requested === undefined) {
    let number = taken.length + 1;
    while (isTaken(`region-${number}`)) number++;
    return `region-${number}`;
  }
  const refuse = (why: string) =>
    new Failure(
      'invalid',
      'bad-region-name',
      `The region name ${JSON.stringify(requested)} ${why}. Choose another with --name`,
    );
  if (!/^[A-Za-z][A-Za-z0-9-]{0,31}$/.test(requested))
    throw refuse('must begin with a letter and have at most 32 letters, digits and dashes');
  if (requested.toLowerCase() === 'regionone')
    throw refuse('is reserved: in every region it stays an alias of that region');
  if (requested.toLowerCase() === 'default')
    throw refuse('is reserved for the failback of volumes');
  if (isTaken(requested)) throw refuse('is taken');
  return requested;
}
