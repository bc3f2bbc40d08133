/**
 * A home that was rolled back may have reused revision numbers before it noticed. Revisions then
 * cannot order its settings and a peer's, so they merge by the time of each field's last change.
 * Pure.
 */
import { type Fields, versioningField, versioningOf } from '#objects';
import {
  compareRevisions,
  localField,
  type SharedRegionState,
  sharedField,
} from '#objects/for-replicator';

export interface RevisedSettings {
  readonly metadata: Fields;
  readonly system: Fields;
  readonly shared: SharedRegionState;
}

type Part = 'metadata' | 'system';
type ChangeTimes = Readonly<Record<string, number>>;

/** The key of the list of copies among the change times. */
export const copiesKey = 'copies';
/** The key of the last time that the bucket was given a policy. */
export const policyKey = 'policy';
/** The limit applies separately to metadata and to system fields. */
const changesMax = 32;

export function changedKeys(
  before: Pick<RevisedSettings, Part>,
  after: Pick<RevisedSettings, Part>,
): string[] {
  return (['metadata', 'system'] as const).flatMap((part) =>
    fieldsOf(part, before, after)
      .filter((field) => before[part][field] !== after[part][field])
      .map((field) => keyOf(part, field)),
  );
}

/** The next revision, in which these keys have changed. */
export function nextRevision(
  { revision, changedUs = {} }: SharedRegionState,
  keys: readonly string[],
  nowUs: number,
): { readonly revision: number; readonly changedUs: ChangeTimes } {
  const atUs = Math.max(nowUs, ...Object.values(changedUs).map((us) => us + 1));
  const changed = Object.fromEntries(keys.map((key) => [key, atUs]));
  return { revision: revision + 1, changedUs: latestOf({ ...changedUs, ...changed }) };
}

export function mergeSettings(ours: RevisedSettings, theirs: RevisedSettings): RevisedSettings {
  const newer = compareRevisions(theirs.shared, ours.shared) > 0 ? theirs : ours;
  const winnerOf = (key: string) => {
    const difference = timeOf(ours, key) - timeOf(theirs, key);
    return difference === 0 ? newer : difference > 0 ? ours : theirs;
  };
  const merged = (part: Part): Fields =>
    Object.fromEntries(
      fieldsOf(part, ours, theirs).flatMap((field) => {
        const value = winnerOf(keyOf(part, field))[part][field];
        return value === undefined ? [] : [[field, value]];
      }),
    );
  const keys = Object.keys({ ...ours.shared.changedUs, ...theirs.shared.changedUs });
  const changedUs = latestOf(
    Object.fromEntries(keys.map((key) => [key, timeOf(winnerOf(key), key)])),
  );
  const listed = ours.shared.home === theirs.shared.home ? winnerOf(copiesKey) : newer;
  const { term, revision } = newer.shared;
  const shared = listed === ours ? withCopiesOf(ours.shared, theirs.shared) : theirs.shared;
  // A bucket never returns to `off`, even if it began to keep versions while it had no copies.
  const system = merged('system');
  const [state = 'off'] = [{ system }, ours, theirs]
    .map(versioningOf)
    .filter((one) => one !== 'off');
  return {
    metadata: merged('metadata'),
    system: state === 'off' ? system : { ...system, [versioningField]: state },
    shared: { ...shared, term, revision, changedUs },
  };
}

/** A copy that was added in a lost revision may hold writes, so it stays until it is removed. */
function withCopiesOf(ours: SharedRegionState, theirs: SharedRegionState): SharedRegionState {
  if (ours.home !== theirs.home) return ours;
  const others = theirs.copies.filter(
    ({ tag, isLeaving }) => !isLeaving && !ours.copies.some((copy) => copy.tag === tag),
  );
  return { ...ours, copies: [...ours.copies, ...others] };
}

const keyOf = (part: Part, field: string): string => `${part.charAt(0)}:${field}`;

const fieldsOf = (part: Part, ...all: readonly Pick<RevisedSettings, Part>[]): string[] =>
  [...new Set(all.flatMap((settings) => Object.keys(settings[part])))].filter(
    (field) => part === 'metadata' || ![sharedField, localField].includes(field),
  );

const partOf = (key: string): string => key.charAt(0);

const latestOf = (times: ChangeTimes): ChangeTimes => {
  const latestFirst = Object.entries(times).sort(([, one], [, other]) => other - one);
  const parts = Map.groupBy(latestFirst, ([key]) => partOf(key));
  return Object.fromEntries([...parts.values()].flatMap((part) => part.slice(0, changesMax)));
};

/** Once the list is full, a key that it lacks may have changed as late as its oldest entry. */
function timeOf({ shared: { changedUs = {} } }: RevisedSettings, key: string): number {
  const times = Object.entries(changedUs).flatMap(([one, us]) =>
    partOf(one) === partOf(key) ? us : [],
  );
  return changedUs[key] ?? (times.length < changesMax ? 0 : Math.min(...times));
}
