/** The object service, with the copy of identity that S3 and Swift authenticate against. */

import type { ObjectIdentity } from '#core/identity/follower';
import {
  type Census,
  type ObjectService,
  type StaleUploadsParts,
  staleUploadsWork,
} from '#objects';
import { TrafficCounts } from '#proxy';
import { startNameBinding } from '#proxy/access/names/bind-stored';
import { type Authenticator, accountOf } from '#proxy/authenticator';
import { type LazyImports, startImports } from '#replicator/foreign/import/lazy-imports';
import type { ServerContext } from '../process/context.ts';
import { followIdentity } from '../workers/authenticator.ts';
import { createObjects } from '../workers/object-api.ts';
import { startContainerWork } from './calls/container-calls.ts';
import { meterUsage } from './overview/usage-metrics.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';

export interface Objects {
  readonly objects: ObjectService;
  readonly imports: LazyImports;
  readonly census: Census;
  /** The growth of stored data. The overview supplies it once it has loaded the history. */
  readonly growth: { bytesPerSecond(): number | undefined };
  readonly identity: ObjectIdentity;
  readonly authenticator: Authenticator;
  readonly iamChanges: Int32Array;
  /** Like the authenticator's `isProjectOpen`, but a positive answer needs no quorum of members. */
  wasProjectOpen(id: string): Promise<boolean>;
  readonly findKnownHolder: ReturnType<typeof followIdentity>['findKnownHolder'];
  readonly s3KeysOf: ReturnType<typeof followIdentity>['s3KeysOf'];
  projectIds(): Promise<readonly string[]>;
  /** The main thread's traffic, and what has been collected from the other workers. */
  readonly traffic: TrafficCounts;
  /** Resolves when every worker has read the changed copy of identity. */
  identityChanged(): Promise<void>;
}

export function openObjects(
  parts: DataPlaneParts & Storage,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Objects {
  const { folder, workers, members } = parts;
  const objects = createObjects({ ...parts, workers: context.workers }, context);
  opened.defer(() => workers.closeObjects(objects));
  const imports = startImports(objects);
  opened.defer(() => imports.close());
  startContainerWork(objects, context, opened);
  const lease = () => members?.hooks()?.lease;
  const follower = followIdentity({ folder, lease }, parts.control, context, opened);
  const accountNames = async () => (await follower.projectIds()).map(accountOf);
  // In a new folder, the control plane has yet to write the list of projects.
  const isPaused = () =>
    parts.isPaused() || !folder.files.existsSync(folder.path('state', 'identity.copy'));
  expireUploads({ objects, accountNames, isPaused }, context, opened);
  const { authenticator, projectIds } = follower;
  const { clock, log, observers, settings } = context;
  const { resellerPrefixes } = settings.swift;
  const binding = startNameBinding({
    objects,
    authenticator,
    projectIds,
    resellerPrefixes,
    isPaused,
    clock,
    log,
    observers,
  });
  opened.defer(() => binding.stop());
  const recoding = objects.conversions.work.start({ restRatio: 3, isPaused: parts.isPaused });
  opened.defer(() => recoding.stop());
  const census = objects.createCensus(accountNames);
  opened.defer(() => census.close());
  meterUsage(census, context.metrics);
  return {
    objects,
    census,
    growth: { bytesPerSecond: () => undefined },
    imports,
    identity: follower.identity,
    authenticator,
    iamChanges: context.workers?.counters.iamChanges ?? new Int32Array(1),
    wasProjectOpen: follower.wasProjectOpen,
    findKnownHolder: follower.findKnownHolder,
    s3KeysOf: follower.s3KeysOf,
    projectIds,
    traffic: new TrafficCounts(),
    identityChanged: async () => {
      await Promise.all([workers.identityChanged(), follower.changed()]);
    },
  };
}

function expireUploads(
  {
    isPaused,
    ...parts
  }: Pick<StaleUploadsParts, 'objects' | 'accountNames'> & Pick<Storage, 'isPaused'>,
  { settings: { s3 }, clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): void {
  if (s3.staleUploadMs === 0) return;
  const ageMs = (s3.staleUploadMs * s3.lifecycleDayS) / 86_400;
  const everyMs = Math.ceil(Math.min(s3.lifecycleRestS * 1000, Math.max(1000, ageMs / 2)));
  const work = staleUploadsWork({ ...parts, clock, log, observers, ageMs, everyMs });
  const job = work.start({ restRatio: 20, isPaused });
  opened.defer(() => job.stop());
}
