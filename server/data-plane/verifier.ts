/** Opens the verification of stored data, and answers the call behind `pileus verify`. */
import { VolumeContents } from '#block-gateway';
import { createMetrics, Failure, ifReachable, isFailure, startJob, unlessLate } from '#common';
import { noteFailedRead } from '#common/work/failed-reads';
import type { ImageSummary } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import { loadFormerHashes } from '#membership/disks/former-placement';
import { openCursors } from '#membership/folder/cursor-files';
import { corruptRecordsOf } from '#membership/status/lost-data';
import { commit, version } from '#membership/version';
import { absentDevice, createCluster, KeyHasher } from '#quorum';
import {
  declareVerificationMetrics,
  type Names,
  remainingPlacement,
  Verifier,
  type VerifierParts,
} from '#replicator/verify/index';
import { readingWhileHeld } from '#storage-node';
import type { Gateway } from '../interfaces/gateway.ts';
import { holdContainer } from '../interfaces/storage-calls.ts';
import { runOneTimeSteps } from '../one-time-steps.ts';
import type { ServerContext } from '../process/context.ts';
import { handoffChecks } from './handoff-checks.ts';
import type { Objects } from './objects.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';
import { lostLogFinding } from './volumes/lost-logs.ts';

type Parts = DataPlaneParts & Storage & Objects & Pick<VerifierParts, 'openSources'>;

/** Names only make findings easier to read, so they are not waited for. */
const nameMsMax = 3_000;

export async function openVerifier(
  parts: Parts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Verifier> {
  const { folder, membership, replicator, isPaused } = parts;
  const { clock, log, observers, metrics, settings } = context;
  const verifier = await Verifier.open({
    membership,
    cluster: parts.cluster,
    objects: parts.objects,
    openRemains: (isLeft) => openRemains(parts, context, isLeft),
    whileHeld: readingWhileHeld,
    readVolumes: (store) => new VolumeContents(store),
    hasher: new KeyHasher(parts.salt, loadFormerHashes(folder)),
    names: namesOf(parts, context),
    openSources: parts.openSources,
    holdBucket: holdContainer,
    clock,
    settings: settings.replicator,
    cursors: await openCursors(folder, 'replicator', observers),
    program: `${version} ${commit}`,
    ringName: () => String(membership.map.ring.version),
    suspicions: () => {
      const { irreparable, refilling, failedReads } = replicator.status();
      return [
        ...irreparable.map(({ name }) => name),
        ...refilling.map((device) => `refill of ${device}`),
        `${failedReads} failed reads`,
      ];
    },
    raiseSuspicion: () => noteFailedRead(new Failure('corrupt', 'data-lost', 'Data is lost')),
    isPaused,
  });
  await runOneTimeSteps(
    'verifier',
    handoffChecks({ ...parts, verifier }, observers),
    context,
    opened,
  );
  const status = () => verifier.status();
  const corruptRecords = () => corruptRecordsOf(replicator.status()).length;
  declareVerificationMetrics({ metrics, clock, status, corruptRecords });
  const standsBy = () => {
    if (isPaused()) verifier.standBy();
    return isPaused();
  };
  const { restRatio } = settings.replicator;
  const pace = { restRatio, idleMs: 1000, isPoll: true };
  const job = startJob(verifier, { clock, log, observers, ...pace, isPaused: standsBy });
  opened.defer(() => job.stop());
  return verifier;
}

export function verifyCalls(verifier: Verifier, { volumes }: Gateway): Handlers<'verify'> {
  return {
    verify: async (request, report) => {
      let unreported = 0;
      const page = await verifier.verify(request, (bytes) => {
        unreported += bytes;
        if (unreported < 16 * 1024 ** 2) return;
        report({ what: 'read', done: unreported, total: 0, unit: 'bytes' });
        unreported = 0;
      });
      if (page.next !== undefined) return page;
      const { name, projectId } = request;
      // What cannot be read is among the findings already.
      const lost = ((await ifReachable(volumes.lostLogs.list())) ?? [])
        .filter((one) => name === undefined || [one.name, one.volumeId].includes(name))
        .filter((one) => projectId === undefined || one.project === projectId)
        .map(lostLogFinding);
      const counts = { ...page.counts, lost: page.counts.lost + lost.length };
      return { ...page, counts, findings: [...page.findings, ...lost] };
    },
  };
}

function openRemains(
  { folder, membership, salt }: Parts,
  { clock, random, log, memoryBudget, settings }: ServerContext,
  isLeft: (device: number) => boolean,
): ReturnType<VerifierParts['openRemains']> {
  const gone = absentDevice(new Failure('unreachable', 'device-lost', 'The device is lost'));
  return createCluster({
    ring: remainingPlacement(membership.view, isLeft),
    devices: new Map(
      [...membership.devices].map(([id, one]) => [id, isLeft(id) ? readingWhileHeld(one) : gone]),
    ),
    salt,
    formerHashes: loadFormerHashes(folder),
    coordinator: random.bytes(4).readUInt32BE(),
    settings: settings.cluster,
    clock,
    random,
    log,
    memoryBudget,
    metrics: createMetrics(),
  });
}

function namesOf({ identity, control, only }: Parts, { clock, log }: ServerContext): Names {
  const ifKnown = <T>(lookup: Promise<T>) =>
    unlessLate(clock, nameMsMax, lookup).catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      log.info({ err: error }, 'verification reports an ID in place of a name');
      return undefined;
    });
  const listImages = () => control.call('image-list', {}, () => {}) as Promise<ImageSummary[]>;
  return {
    project: async (id) => (await ifKnown(identity.findOwner({ id })))?.name,
    images: async () => {
      const images = only === 'storage' ? [] : ((await ifKnown(listImages())) ?? []);
      return new Map(images.flatMap((one) => (one.content ? [[one.content, one] as const] : [])));
    },
  };
}
