/**
 * The account reaper: deletes all object versions, then the containers, then the account.
 *
 * A queue entry only names an account. The account's own mark decides whether and when it was
 * deleted. Later writes are kept, whether they came through S3 or after the account was recreated.
 * So are locked versions.
 */

import { inParallel, isFailure, isInFuture, type RunningJob } from '#common';
import {
  type Account,
  type ContainerName,
  containerNames,
  type Marker,
  type ObjectSummary,
  type RecurringWalker,
  type VersionSummary,
  type Visit,
  versioningOf,
  walkBuckets,
} from '#objects';
import { allNotes, finishNote, type Note, writeNote } from '../notes.ts';
import type { OperationServices, SwiftServices } from '../swift-request.ts';

const deletedSet = 'deleted-account';

/** The system field of a deleted account: the time of the deletion, in microseconds. */
export const deletedField = 'deleted-us';

const restRatio = 1;
const pageMax = 1_000;
const inFlightMax = 128;
const keepingCodes = ['condition-failed', 'version-locked', 'container-internal'];

export async function queueAccountForReaping(
  { objects }: Pick<OperationServices, 'objects'>,
  account: Account,
): Promise<void> {
  const note = { key: account.name, value: account.system[deletedField] ?? '' };
  await writeNote(objects, deletedSet, note, { frees: true });
}

/** Undefined where accounts cannot be deleted. */
export function startAccountReaper(services: SwiftServices): RunningJob | undefined {
  const { swift, isPaused } = services;
  if (!swift.accountManagement) return undefined;
  return reaperWork(services, swift.reapIntervalMs).start({ restRatio, isPaused });
}

type ReaperParts = Pick<SwiftServices, 'objects' | 'clock' | 'log' | 'observers'>;

interface Reaping extends ReaperParts {
  /** By account: its mark, and the containers that are finished and stay. */
  readonly kept: Map<string, { readonly mark: string; readonly names: Set<string> }>;
}

export function reaperWork(
  { objects, clock, log, observers }: ReaperParts,
  everyMs = 60_000,
): RecurringWalker {
  const reaping: Reaping = { objects, clock, log, observers, kept: new Map() };
  return walkBuckets(reaping, {
    name: 'account reaper',
    everyMs,
    // What a round has finished is gone, so the round needs no position among the accounts.
    async *buckets(_, skipped) {
      for await (const note of allNotes(objects, deletedSet))
        try {
          yield* reap(reaping, note);
        } catch (error) {
          skipped(`account ${note.key}`, error);
        }
    },
    visitPage: (visit, marker) => emptyPage(reaping, visit, marker),
  });
}

/**
 * Yields the account's containers, and removes the account if all are finished after their visits.
 */
async function* reap(reaping: Reaping, note: Note): AsyncIterable<ContainerName> {
  const { objects, clock, kept } = reaping;
  const { accounts } = objects;
  const account = note.key;
  const mark = (await accounts.get(account)).system[deletedField];
  if (mark !== undefined && isInFuture(clock, Number(mark))) await cancel(reaping, account, mark);
  else if (mark !== undefined) {
    if (kept.get(account)?.mark !== mark) kept.set(account, { mark, names: new Set() });
    const isLeft = ({ name }: ContainerName) => !kept.get(account)?.names.has(name);
    for await (const bucket of containerNames(accounts, account)) if (isLeft(bucket)) yield bucket;
    for await (const bucket of containerNames(accounts, account)) if (isLeft(bucket)) return;
    await accounts.remove(account, ({ system }) => system[deletedField] === mark);
  }
  await finishNote(objects, deletedSet, note);
  kept.delete(account);
}

/** A mark from a clock that was ahead does not tell which writes came after the deletion. */
async function cancel({ objects, log }: Reaping, account: string, mark: string): Promise<void> {
  await objects.accounts.update(
    account,
    ({ system }) => {
      const { [deletedField]: present, ...rest } = system;
      return { system: present === mark ? rest : system };
    },
    { frees: true },
  );
  log.warn(
    { account },
    'a Swift account was deleted while the clock was ahead, and is kept; delete it again',
  );
}

/** The marker has the account's mark, `kept` once a version stays, and the last entry. */
async function emptyPage(
  reaping: Reaping,
  visit: Visit,
  marker: Marker,
): Promise<Marker | undefined> {
  const { accounts, containers } = reaping.objects;
  const { container } = visit;
  const mark = (await accounts.get(container.account)).system[deletedField];
  if (mark === undefined || isInFuture(reaping.clock, Number(mark))) return undefined;
  const [, state = '', nameMarker = '', versionMarker = ''] = marker[0] === mark ? marker : [];
  let isKept = container.createdUs > Number(mark);
  if (!isKept) {
    const page =
      versioningOf(container) === 'off'
        ? await containers.list(container, { limit: pageMax, marker: nameMarker })
        : await containers.listVersions(container, { limit: pageMax, nameMarker, versionMarker });
    const entries: Entry[] = page.entries.flatMap((entry) =>
      entry.name === undefined ? [] : [entry],
    );
    isKept = !(await deleteAll(reaping, visit, { entries, mark })) || state === 'kept';
    if (visit.isOver()) return marker;
    const last = entries.at(-1);
    const after = last ? [last.name, 'position' in last ? last.position : ''] : marker.slice(2);
    if (page.more) return [mark, isKept ? 'kept' : '', ...after];
  }
  const kept = reaping.kept.get(container.account);
  if (!isKept) await containers.delete(container.account, container.name);
  else if (kept?.mark === mark) kept.names.add(container.name);
  return undefined;
}

type Entry = ObjectSummary | VersionSummary;

/** False if a version stays, because it is locked or was written after the deletion. */
async function deleteAll(
  { objects: { objects, versions }, clock }: Reaping,
  { container, isOver }: Visit,
  { entries, mark }: { readonly entries: readonly Entry[]; readonly mark: string },
): Promise<boolean> {
  const deletedUs = Number(mark);
  let isEmpty = true;
  const remove = async (entry: Entry): Promise<void> => {
    if (isInFuture(clock, deletedUs)) throw new Error('the clock was set back');
    // A delete marker holds no data, whenever it was written.
    const isMarker = 'isDeleteMarker' in entry && entry.isDeleteMarker;
    const conditions = { ifUnmodifiedSinceUs: isMarker ? entry.modifiedUs : deletedUs };
    const version = 'position' in entry ? { versionId: entry.versionId } : {};
    try {
      const ref = { container, name: entry.name };
      await versions.checkHandoffs(ref);
      await objects.delete(ref, { conditions, ...version });
    } catch (error) {
      if (isFailure(error) && keepingCodes.includes(error.code)) isEmpty = false;
      else if (!isFailure(error, 'missing')) throw error;
    }
  };
  // A name's versions are deleted oldest first, so that none becomes current.
  const byName = Map.groupBy(entries.toReversed(), ({ name }) => name);
  await inParallel([...byName.values()], inFlightMax, async (versions) => {
    for (const entry of versions) if (!isOver()) await remove(entry);
  });
  return isEmpty;
}
