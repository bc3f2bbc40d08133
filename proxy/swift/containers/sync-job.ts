/** Container sync as a consumer of the change feed. */

import { hash } from 'node:crypto';
import { Gate, isFailure, type Random, type RunningJob, type StepOutcome, startJob } from '#common';
import {
  type Container,
  type FeedDestination,
  isAtHome,
  isInternal,
  type ScanPage,
  syncToField,
} from '#objects';
import { allNotes, finishNote, listNotes } from '../notes.ts';
import type { SwiftServices } from '../swift-request.ts';
import { syncKeyField } from './container-fields.ts';
import { findRealmKey, parseSyncTo } from './sync-realms.ts';
import { type SyncJob, syncName } from './sync-sender.ts';
import { deletionSet, syncedSet } from './synced-writes.ts';

const pageMax = 1_000;
const inFlightMax = 8;
/** For all containers that sync to one cluster. */
const clusterInFlightMax = 64;
const pauseMsMax = 5_000;
/** How long a deletion is remembered, so that no late copy brings the object back. */
const deletionLifeUs = 3_600_000_000;
const upkeepMs = 600_000;
const remedy =
  "correct the container's X-Container-Sync-To and X-Container-Sync-Key, or make the target cluster reachable";

/** Undefined if no realm is configured. */
export function startSyncJob(services: SwiftServices, random: Random): RunningJob | undefined {
  const { clock, log, observers, offers, swift, objects } = services;
  if (!offers.has('container-sync') || swift.syncRealms.length === 0) return undefined;
  const gates = new Map<string, Gate>();
  const destinations = (container: Container): FeedDestination[] => {
    const job = jobOf(services, random, container);
    if (job === undefined) return [];
    const { origin } = new URL(job.target.url);
    const gate = gates.getOrInsertComputed(
      origin,
      () => new Gate({ name: origin, inFlightMax: clusterInFlightMax, waitingMax: 10_000 }),
    );
    return [
      {
        key: hash('md5', job.target.url),
        inFlightMax,
        retryMsMax: swift.syncIntervalMs,
        scan: (after) => scan(services, container, after),
        send: (name, signal) => gate.within(() => syncName({ ...job, signal }, name)),
      },
    ];
  };
  const unregister = objects.replication.register({ name: 'container sync', remedy, destinations });
  const running = startJob(
    { name: 'container sync upkeep', step: (signal) => upkeep(services, random, signal) },
    { clock, log, observers, restRatio: 1, idleMs: upkeepMs },
  );
  return {
    stop: async () => {
      await running.stop();
      await unregister();
    },
  };
}

function jobOf(
  { objects, swift }: SwiftServices,
  random: Random,
  container: Container,
): Omit<SyncJob, 'signal'> | undefined {
  if (isInternal(container)) return undefined;
  const [to, userKey] = [container.system[syncToField], container.system[syncKeyField]];
  const target = parseSyncTo(to ?? '', swift);
  if (userKey === undefined || typeof target === 'string' || !isAtHome(container)) return undefined;
  const realmKey = findRealmKey(swift, target.realm) ?? '';
  const pauseMs = Math.min(swift.syncIntervalMs, pauseMsMax);
  return { objects, random, container, target, userKey, realmKey, pauseMs };
}

/** Scans recorded deletions, then objects. A position is `d` or `o`, and the last name. */
async function scan(
  { objects }: SwiftServices,
  container: Container,
  position: string,
): Promise<ScanPage> {
  const after = position.slice(1);
  if (!position.startsWith('o')) {
    const page = await listNotes(objects, deletionSet(container), { after, limit: pageMax });
    const names = page.entries.map(({ key }) => key);
    return { names, next: page.more ? `d${names.at(-1)}` : 'o' };
  }
  const page = await objects.containers.list(container, { marker: after, limit: pageMax });
  const names = page.entries.flatMap(({ name }) => name ?? []);
  return { names, next: page.more ? `o${names.at(-1)}` : undefined };
}

/** Registers containers that an earlier release synced, and removes old deletion notes. */
async function upkeep(
  services: SwiftServices,
  random: Random,
  signal: AbortSignal,
): Promise<StepOutcome> {
  const { objects, clock } = services;
  for await (const { key } of allNotes(objects, syncedSet)) {
    const [account = '', name = ''] = key.split('/');
    const container = await objects.containers.open(account, name).catch((error: unknown) => {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    });
    if (container === undefined || jobOf(services, random, container) === undefined) continue;
    await objects.replication.follow(container);
    const { throughUs, behind } = await objects.replication.progress();
    const sentUs = behind.find(({ id }) => id.startsWith(container.id))?.throughUs ?? throughUs;
    for await (const note of allNotes(objects, deletionSet(container))) {
      signal.throwIfAborted();
      const sinceUs = note.value.endsWith(' sent') ? clock.nowUs() : sentUs;
      if (Number.parseInt(note.value, 10) + deletionLifeUs < sinceUs)
        await finishNote(objects, deletionSet(container), note);
    }
  }
  return 'idle';
}
