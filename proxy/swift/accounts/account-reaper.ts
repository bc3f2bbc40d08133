/**
 * The account reaper: deletes all object versions, then the containers, then the account.
 *
 * A queue entry only names an account. The account's own mark decides whether and when it was
 * deleted. Later writes are kept, whether they came through S3 or after the account was recreated.
 * So are locked versions.
 */

import {
  type BackgroundWork,
  inParallel,
  isFailure,
  isInFuture,
  messageOf,
  type RunningJob,
  type StepOutcome,
  startJob,
} from '#common';
import {
  type Account,
  type Container,
  type ObjectSummary,
  type VersionSummary,
  versioningOf,
} from '#objects';
import { allNotes, finishNote, writeNote } from '../notes.ts';
import type { OperationServices, SwiftServices } from '../swift-request.ts';

const deletedSet = 'deleted-account';

/** The system field of a deleted account: the time of the deletion, in microseconds. */
export const deletedField = 'deleted-us';

const restRatio = 1;
const pageMax = 1_000;
const inFlightMax = 128;

export async function queueAccountForReaping(
  { objects }: Pick<OperationServices, 'objects'>,
  account: Account,
): Promise<void> {
  const note = { key: account.name, value: account.system[deletedField] ?? '' };
  await writeNote(objects, deletedSet, note, { frees: true });
}

/** Undefined where accounts cannot be deleted. */
export function startAccountReaper(services: SwiftServices): RunningJob | undefined {
  const { clock, log, swift, isPaused } = services;
  if (!swift.accountManagement) return undefined;
  const pace = { restRatio, idleMs: swift.reapIntervalMs, isPaused };
  return startJob(new Reaper(services), { clock, log, ...pace });
}

type ReaperParts = Pick<SwiftServices, 'objects' | 'clock' | 'log'>;

export class Reaper implements BackgroundWork {
  readonly name = 'account reaper';
  lastError: unknown;
  private readonly services: ReaperParts;

  constructor(services: ReaperParts) {
    this.services = services;
  }

  async step(signal: AbortSignal): Promise<StepOutcome> {
    const { objects, log } = this.services;
    this.lastError = undefined;
    for await (const note of allNotes(objects, deletedSet)) {
      if (signal.aborted) break;
      try {
        await this.reap(note.key, signal);
        await finishNote(objects, deletedSet, note);
      } catch (error) {
        if (signal.aborted) break;
        log.warn(
          { account: note.key, reason: messageOf(error) },
          'failed to purge a deleted Swift account; will retry',
        );
        this.lastError = new Error(`account ${note.key}: ${messageOf(error)}`);
      }
    }
    return 'idle';
  }

  /** Fails if it is interrupted or a deletion fails. The next step resumes. */
  private async reap(account: string, signal: AbortSignal): Promise<void> {
    const { accounts, containers } = this.services.objects;
    const mark = (await accounts.get(account)).system[deletedField];
    if (mark === undefined) return;
    const deletedUs = Number(mark);
    if (isInFuture(this.services.clock, deletedUs)) return await this.cancel(account, mark);
    for (let marker: string | undefined = ''; marker !== undefined; ) {
      const page = await accounts.listContainers(account, { limit: pageMax, marker });
      for (const { name } of page.entries) {
        if (name === undefined) continue;
        const container = await containers.open(account, name);
        if (container.createdUs > deletedUs) continue;
        if (await this.empty({ container, deletedUs, signal }))
          await containers.delete(account, name);
      }
      marker = page.more ? page.entries.at(-1)?.name : undefined;
    }
    await accounts.remove(account, ({ system }) => system[deletedField] === mark);
  }

  /** A mark from a clock that was ahead does not tell which writes came after the deletion. */
  private async cancel(account: string, mark: string): Promise<void> {
    await this.services.objects.accounts.update(
      account,
      ({ system }) => {
        const { [deletedField]: present, ...rest } = system;
        return { system: present === mark ? rest : system };
      },
      { frees: true },
    );
    this.services.log.warn(
      { account },
      'a Swift account was deleted while the clock was ahead, and is kept; delete it again',
    );
  }

  /** False when the container holds a locked version, or one written after the deletion. */
  private async empty({ container, deletedUs, signal }: Emptying): Promise<boolean> {
    const { clock } = this.services;
    const { containers, objects } = this.services.objects;
    const isVersioned = versioningOf(container) !== 'off';
    let isEmpty = true;
    const remove = async (entry: ObjectSummary | VersionSummary): Promise<void> => {
      const { name, versionId, modifiedUs } = entry;
      // A delete marker holds no data, whenever it was written.
      const isMarker = 'isDeleteMarker' in entry && entry.isDeleteMarker;
      const conditions = { ifUnmodifiedSinceUs: isMarker ? modifiedUs : deletedUs };
      const version = isVersioned && versionId !== undefined ? { versionId } : {};
      try {
        await objects.delete({ container, name }, { conditions, ...version });
      } catch (error) {
        if (
          isFailure(error) &&
          ['condition-failed', 'version-locked', 'container-internal'].includes(error.code)
        )
          isEmpty = false;
        else if (!isFailure(error, 'missing')) throw error;
      }
    };
    for (let after: ObjectSummary | VersionSummary | undefined; ; ) {
      const page = isVersioned
        ? await containers.listVersions(container, { limit: pageMax, ...versionsAfter(after) })
        : await containers.list(container, { limit: pageMax, marker: after?.name ?? '' });
      const entries = page.entries.flatMap((entry) => (entry.name === undefined ? [] : [entry]));
      const startedMs = clock.monotonicMs();
      // A name's versions are deleted oldest first, so that none becomes current.
      const byName = Map.groupBy(entries.toReversed(), ({ name }) => name);
      await inParallel([...byName.values()], inFlightMax, async (versions) => {
        for (const entry of versions) {
          signal.throwIfAborted();
          if (isInFuture(clock, deletedUs)) throw new Error('the clock was set back');
          await remove(entry);
        }
      });
      if (!page.more) return isEmpty;
      after = entries.at(-1) ?? after;
      // One step can last for days, so it pauses as the job does between steps.
      await clock.sleep(restRatio * (clock.monotonicMs() - startedMs), signal);
    }
  }
}

interface Emptying {
  readonly container: Container;
  readonly deletedUs: number;
  readonly signal: AbortSignal;
}

function versionsAfter(last: ObjectSummary | VersionSummary | undefined) {
  if (last === undefined || !('position' in last)) return {};
  return { nameMarker: last.name, versionMarker: last.position };
}
