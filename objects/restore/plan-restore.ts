/** Finds the changes that return a versioned container's objects to an earlier state. */
import { isDeepStrictEqual } from 'node:util';
import type { Container } from '../containers/container-service.ts';
import { withoutBlockedGrants } from '../containers/public-access.ts';
import { readInContainer } from '../containers/read-container.ts';
import type { ObjectContext } from '../context.ts';
import type { ObjectInfo } from '../object-service.ts';
import { isExcluded } from '../versions/exclusions.ts';
import { currentAt, type History } from '../versions/history.ts';
import { listHistories } from '../versions/list-versions.ts';
import { lastingFields } from './reinstate-version.ts';

export interface RestoreScope {
  readonly prefix: string;
  /**
   * `revert` returns all objects to `atMs`. `undelete` returns the objects that were deleted after
   * that time.
   */
  readonly mode: 'revert' | 'undelete';
  readonly atMs: number;
}

export interface RestoreChange {
  readonly name: string;
  readonly action: 'undelete' | 'revert' | 'delete';
  /** The version to make current again. Undefined for `delete`. */
  readonly wanted: ObjectInfo | undefined;
  /** The position of the current version or delete marker. Empty if there is none. */
  readonly current: string;
  /**
   * What has happened to the name since `startedMs`: `done` by the restore itself, or `superseded`
   * by a client's write.
   */
  readonly state: 'open' | 'done' | 'superseded';
}

/** A name that is left as it is. */
export interface Unrestorable {
  readonly name: string;
  readonly reason: string;
}

export interface RestorePage {
  readonly changes: readonly RestoreChange[];
  readonly unrestorable: readonly Unrestorable[];
  readonly names: number;
  /** The last name that was examined, if more follow. */
  readonly next: string | undefined;
}

export interface PageRequest extends RestoreScope {
  readonly after: string;
  /** Later versions are not restored over. */
  readonly startedMs: number;
}

const pageEntries = 1_000;
const reasons = {
  expired: 'That version has expired. Copy it by its version ID if you need it',
  gone: 'The version of that time has been deleted',
  unknown: 'It is not recorded which version was current then. Choose one by its version ID',
};

export async function planRestore(
  context: ObjectContext,
  container: Container,
  request: PageRequest,
): Promise<RestorePage> {
  const range = { prefix: request.prefix, nameMarker: request.after, limit: pageEntries };
  const { histories, next } = await readInContainer(context, container, (now) =>
    listHistories(context, now, range),
  );
  const [changes, unrestorable]: [RestoreChange[], Unrestorable[]] = [[], []];
  for (const history of histories.filter(({ name }) => !isExcluded(container, name))) {
    const change = await changeOf(context, history, { ...request, container });
    if (change !== undefined && 'reason' in change) unrestorable.push(change);
    else if (change !== undefined) changes.push(change);
  }
  return { changes, unrestorable, names: histories.length, next };
}

async function changeOf(
  context: ObjectContext,
  history: History,
  { container, mode, atMs, startedMs }: PageRequest & { readonly container: Container },
): Promise<RestoreChange | Unrestorable | undefined> {
  const { name, top } = history;
  const now = await currentAt(context, history, Number.POSITIVE_INFINITY);
  const isNewer = now.sinceMs > startedMs;
  const before = isNewer ? await currentAt(context, history, startedMs) : now;
  if (mode === 'undelete' && !(before.isDeleteMarker && before.sinceMs > atMs)) return undefined;
  const { object, obstacle } = await (mode === 'revert'
    ? currentAt(context, history, atMs)
    : currentAt(context, history, startedMs, { skipsDeletions: true }));
  const wanted = object?.info;
  const restored = wanted && {
    ...wanted,
    system: withoutBlockedGrants(container, wanted.system),
  };
  const isWanted = (info?: ObjectInfo) => isEqual(info, wanted) || isEqual(info, restored);
  const isUnchanged = isWanted(before.object?.info);
  if (obstacle !== undefined && !(wanted && isUnchanged))
    return { name, reason: reasons[obstacle] };
  if (isUnchanged) return undefined;
  const action = wanted === undefined ? 'delete' : before.object ? 'revert' : 'undelete';
  const current = top === undefined || top.version.kind === 'absence' ? '' : top.version.order;
  const state = !isNewer ? 'open' : isWanted(now.object?.info) ? 'done' : 'superseded';
  return { name, action, wanted, current, state };
}

/** An earlier restore may have left an equal version, so that no new version is needed. */
function isEqual(one: ObjectInfo | undefined, other: ObjectInfo | undefined): boolean {
  if (one === undefined || other === undefined || one === other) return one === other;
  return isDeepStrictEqual(comparable(one), comparable(other));
}

const comparable = ({ kind, etag, size, contentType, metadata, headers, system }: ObjectInfo) =>
  [{ kind, etag, size, contentType }, metadata, headers, lastingFields(system)].map((fields) => ({
    ...fields,
  }));
