/**
 * Finds out from the storage what an interrupted change did. The change's client got no answer, or
 * an error. In doubt an event is sent, because receivers must tolerate duplicates anyway.
 *
 * The event of such a change can still be missing: if the key is written or deleted again before
 * the recovery, if the machines' clocks disagree, if disks are completely full, read-only or
 * failing, during an import, or if a disk is down and release 0.5 or earlier used the bucket.
 */
import { isFailure } from '#common';
import type { Container, ObjectInfo, ObjectService, VersionSummary } from '#objects';
import type { EventName } from './event-names.ts';
import { type Intent, type Outcome, outcomeOf } from './queue-entry.ts';

type Objects = Pick<ObjectService, 'containers' | 'objects' | 'versions'>;

export interface InterruptedChange extends Intent {
  readonly account: string;
  readonly bucket: string;
  readonly key: string;
  readonly startedUs: number;
}

/** The newest versions of the key that are examined. */
const versionsMax = 100;

export async function recoverOutcomes(
  objects: Objects,
  change: InterruptedChange,
): Promise<readonly Outcome[]> {
  const container = await unlessMissing(objects.containers.open(change.account, change.bucket));
  // A read can miss a row on one replica, which repair spreads later. An update is reported anyway.
  if (container !== undefined && change.kind !== 'update')
    await objects.versions.settle({ container, name: change.key }).catch((error: unknown) => {
      // Waiting would hold up the queue, and lose the event of an object that is deleted meanwhile.
      if (!blocksOnlyRewrite(error)) throw error;
    });
  const outcomes: Outcome[] = [];
  // The keys of `names` are event names.
  for (const event of Object.keys(change.names) as EventName[])
    outcomes.push(...(await outcomesOf(event, change, new KeyState(objects, container, change))));
  return outcomes;
}

const takesNoWrites = (error: unknown): boolean =>
  isFailure(error) && ['device-full', 'device-read-only', 'disk-error'].includes(error.code);

function blocksOnlyRewrite(error: unknown): boolean {
  if (!isFailure(error)) return false;
  // One replica that takes no writes suffices while another is down.
  if (error.cause instanceof AggregateError && error.cause.errors.some(takesNoWrites)) return true;
  return takesNoWrites(error) || error.code === 'update-contended' || error.facts.handoff === true;
}

async function outcomesOf(
  event: EventName,
  { kind, versionId }: InterruptedChange,
  key: KeyState,
): Promise<readonly Outcome[]> {
  if (kind === 'update') {
    const info = await key.find(versionId);
    return info === undefined ? [] : [outcomeOf(event, info)];
  }
  if (kind === 'create') {
    const outcomes: Outcome[] = [];
    for (const version of await key.newVersions()) {
      const info = await key.find(version.versionId);
      if (info !== undefined) outcomes.push(outcomeOf(event, info));
    }
    return outcomes;
  }
  const markers = (await key.newVersions()).filter(({ isDeleteMarker }) => isDeleteMarker);
  if (event.endsWith(':DeleteMarkerCreated'))
    return markers.map((marker) => ({ event, versionId: marker.versionId }));
  return (await key.isGone(versionId)) ? [{ event, versionId }] : [];
}

class KeyState {
  private readonly objects: Objects;
  /** Undefined if the bucket was deleted. */
  private readonly container: Container | undefined;
  private readonly change: InterruptedChange;

  constructor(objects: Objects, container: Container | undefined, change: InterruptedChange) {
    this.objects = objects;
    this.container = container;
    this.change = change;
  }

  /** Undefined for a delete marker too. */
  find(versionId: string | undefined): Promise<ObjectInfo | undefined> {
    return unlessMissing(this.head(versionId));
  }

  /** False if a delete marker is there instead. */
  async isGone(versionId: string | undefined): Promise<boolean> {
    try {
      return (await this.head(versionId)) === undefined;
    } catch (error) {
      if (!isFailure(error, 'missing')) throw error;
      return error.code !== 'delete-marker' && error.facts.deleteMarker !== true;
    }
  }

  /** The versions that were written since the change started, oldest first. */
  async newVersions(): Promise<readonly VersionSummary[]> {
    if (this.container === undefined) return [];
    const { key, startedUs } = this.change;
    const request = { prefix: key, limit: versionsMax };
    const { entries } = await this.objects.containers.listVersions(this.container, request);
    return entries
      .flatMap((entry) => (entry.prefix === undefined && entry.name === key ? [entry] : []))
      .filter(({ modifiedUs }) => modifiedUs >= startedUs)
      .reverse();
  }

  private async head(versionId: string | undefined): Promise<ObjectInfo | undefined> {
    const { container } = this;
    if (container === undefined) return undefined;
    const choice = versionId === undefined ? {} : { versionId };
    return await this.objects.objects.head({ container, name: this.change.key }, choice);
  }
}

async function unlessMissing<T>(lookup: Promise<T>): Promise<T | undefined> {
  try {
    return await lookup;
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
