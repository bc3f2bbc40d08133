/** Finds the changes that return a versioned container's objects to an earlier state. */
import { isDeepStrictEqual } from 'node:util';
import { inParallel, isFailure } from '#common';
import type { Container, VersionSummary } from '../containers/container-service.ts';
import type { ObjectInfo, ObjectService } from '../object-service.ts';
import { isOrder, orderTimeUs } from '../rows/version-block.ts';
import { isExcluded } from '../versions/exclusions.ts';
import { lastingFields } from './reinstate-version.ts';

export interface RestoreScope {
  readonly prefix: string;
  /** `revert` returns all objects to `atMs`. `undelete` returns those deleted after it. */
  readonly mode: 'revert' | 'undelete';
  readonly atMs: number;
}

export interface RestoreChange {
  readonly name: string;
  readonly action: 'undelete' | 'revert' | 'delete';
  /** The version to make current again. Undefined for `delete`. */
  readonly wanted: VersionSummary | undefined;
  /** The position of the current version or delete marker. Empty if there is none. */
  readonly current: string;
  /** After `startedMs`: `done` by the restore itself, or `superseded` by a client's write. */
  readonly state: 'open' | 'done' | 'superseded';
}

export interface RestorePage {
  readonly changes: readonly RestoreChange[];
  readonly names: number;
  /** The last name that was examined, if more follow. */
  readonly next: string | undefined;
}

export interface PageRequest extends RestoreScope {
  readonly after: string;
  /** Later versions are not restored over. */
  readonly startedMs: number;
}

/** The versions of a name that decide its change. */
interface History {
  readonly name: string;
  current?: VersionSummary;
  atStart?: VersionSummary;
  wanted?: VersionSummary;
}

type Service = Pick<ObjectService, 'containers' | 'objects'>;

const pageEntries = 1_000;
const readsInFlightMax = 16;

export async function planRestore(
  service: Service,
  container: Container,
  request: PageRequest,
): Promise<RestorePage> {
  const { histories, next } = await readHistories(service, container, request);
  const changes = new Map<History, RestoreChange | undefined>(
    histories.map((one) => [one, undefined]),
  );
  await inParallel(histories, readsInFlightMax, async (history) => {
    changes.set(history, await changeOf(service, container, { ...request, history }));
  });
  return { changes: [...changes.values()].flatMap((one) => one ?? []), names: changes.size, next };
}

/** A write's time is taken just before its position, and an update of metadata moves it later. */
function createdMs({ position, modifiedUs }: VersionSummary): number {
  const orderedUs = isOrder(position) ? orderTimeUs(position) : modifiedUs;
  return Math.floor(Math.min(orderedUs, modifiedUs) / 1000);
}

/** Reads one page, and the rest of its last name as far as that matters. */
async function readHistories({ containers }: Service, container: Container, request: PageRequest) {
  const { prefix, mode, atMs, startedMs } = request;
  const histories: History[] = [];
  let marker = { nameMarker: request.after, versionMarker: '' };
  for (;;) {
    const page = await containers.listVersions(container, {
      prefix,
      ...marker,
      limit: pageEntries,
    });
    const isContinued = histories.length > 0;
    for (const entry of page.entries) {
      if (entry.prefix !== undefined) continue;
      const { name } = entry;
      let history = histories.at(-1);
      if (history?.name !== name) {
        if (isContinued) return { histories, next: marker.nameMarker };
        history = { name };
        histories.push(history);
      }
      marker = { nameMarker: name, versionMarker: entry.position };
      if (entry.isLatest) history.current = entry;
      if (createdMs(entry) > startedMs) continue;
      history.atStart ??= entry;
      if (mode === 'revert' ? createdMs(entry) <= atMs : !entry.isDeleteMarker)
        history.wanted ??= entry;
    }
    if (!page.more) return { histories, next: undefined };
    const last = histories.at(-1);
    if (last?.wanted && last.current) return { histories, next: last.name };
  }
}

async function changeOf(
  service: Service,
  container: Container,
  { history, mode, atMs, startedMs }: PageRequest & { readonly history: History },
): Promise<RestoreChange | undefined> {
  const { name, current } = history;
  if (isExcluded(container, name)) return undefined;
  const isNewer = current !== undefined && createdMs(current) > startedMs;
  const before = isNewer ? history.atStart : current;
  const wanted = asObject(history.wanted);
  if (mode === 'undelete' && !(before?.isDeleteMarker && createdMs(before) > atMs))
    return undefined;
  if (await isEqual(service, container, [asObject(before), wanted])) return undefined;
  const action = wanted === undefined ? 'delete' : asObject(before) ? 'revert' : 'undelete';
  const change = { name, action, wanted, current: current?.position ?? '' } as const;
  if (!isNewer) return { ...change, state: 'open' };
  const isDone = await isEqual(service, container, [asObject(current), wanted]);
  return { ...change, state: isDone ? 'done' : 'superseded' };
}

const asObject = (entry: VersionSummary | undefined) => (entry?.isDeleteMarker ? undefined : entry);

/** An earlier restore may have left an equal version, which needs no further one. */
async function isEqual(
  { objects }: Service,
  container: Container,
  [one, other]: readonly [VersionSummary | undefined, VersionSummary | undefined],
): Promise<boolean> {
  if (one === undefined || other === undefined || one === other) return one === other;
  if (one.etag !== other.etag || one.size !== other.size) return false;
  const read = ({ name, versionId }: VersionSummary) =>
    objects.head({ container, name }, { versionId }).then(comparable);
  try {
    return isDeepStrictEqual(await read(one), await read(other));
  } catch (error) {
    // The version was deleted since it was listed, which the write will notice.
    if (isFailure(error, 'missing')) return false;
    throw error;
  }
}

const comparable = ({ kind, contentType, metadata, headers, system }: ObjectInfo) =>
  [{ kind, contentType }, metadata, headers, lastingFields(system)].map((fields) => ({
    ...fields,
  }));
