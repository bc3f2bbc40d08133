/** Composes `status` from the parts of this process, the linked nodes and the control plane. */

import type { Endpoints } from '#membership/endpoints';
import { restoredFiles } from '#membership/folder/file-copies';
import { restoredCopyProblems } from '#membership/folder/restored-copy';
import type { CloudStatus } from '#membership/status/cloud-status';
import { fillOf } from '#membership/status/fill';
import type { NodeWork } from '#membership/status/peer-work';
import { listProblems, ofKind } from '#membership/status/problem-kinds';
import { watchFileSystems } from '#membership/status/shared-file-systems';
import { spaceOf } from '#membership/status/space';
import { about, joinStatus } from '#membership/status/status-parts';
import { watchStatus } from '#membership/status/watch-status';
import type { ListenersTls } from '#membership/tls/public-tls';
import { guardStatus } from '#membership/witness/guard-status';
import type { Count } from '#objects';
import type { Finding, Verifier } from '#replicator/verify/index';
import { publishedEndpoints } from '../interfaces/endpoints.ts';
import type { Gateway } from '../interfaces/gateway.ts';
import type { ServerContext } from '../process/context.ts';
import { processFailingWork } from '../workers/worker-threads.ts';
import { addressWarnings } from './address-warnings.ts';
import type { Backups } from './backup/open-backups.ts';
import type { Certificates } from './certificates.ts';
import { meterClocks } from './clock-metrics.ts';
import { meterNode } from './node-metrics.ts';
import type { Objects } from './objects.ts';
import type { Disks } from './open-disks.ts';
import { projectOf } from './overview/usage-metrics.ts';
import type { DataPlaneParts } from './parts.ts';
import type { LazyRegions } from './regions/lazy-regions.ts';
import type { Storage } from './storage.ts';
import { logGapProblems } from './volumes/log-gaps.ts';
import { watchLostLogs } from './volumes/lost-logs.ts';
import { lostWritesLines } from './volumes/lost-writes.ts';
import { meterWork } from './work-metrics.ts';

interface StatusParts extends DataPlaneParts, Storage, Objects {
  readonly endpoints: Endpoints;
  readonly listenersTls: ListenersTls | undefined;
  readonly trust: Certificates;
  readonly disks: Disks;
  readonly gateway: Gateway;
  readonly verifier: Verifier;
  readonly regions: LazyRegions;
  readonly backups: Backups;
}

const largestShown = 3;

export async function openStatus(
  parts: StatusParts,
  context: ServerContext,
): Promise<() => Promise<CloudStatus>> {
  const { folder, baseAddress, membership, links, control, regions, listenersTls: tls } = parts;
  const warnings = await addressWarnings(baseAddress.host, context.settings.api);
  const failingWork = async () => [
    ...(await processFailingWork(context)).map((work) => ({
      ...work,
      node: membership.member ?? context.name,
    })),
    ...links.work.failing(),
    ...(await control.failingWork()),
  ];
  // Members add their rollbacks to each other's status.
  const rollbacks = () =>
    membership.isMember
      ? {}
      : guardStatus(parts.guard, { machine: undefined, nowUs: context.clock.nowUs() });
  // As in `pileus node list`.
  const name = () => membership.member ?? 'controller';
  const named = (work: NodeWork) => (work.node === context.name ? { ...work, node: name() } : work);
  meterWork(async () => (await failingWork()).map(named), context.metrics, context.clock);
  const { time } = context;
  meterNode(name, context.metrics);
  const ownOffset = () => ({ name: name(), offsetSeconds: time?.offsetSeconds() ?? 0 });
  meterClocks(() => [ownOffset(), ...links.clocks.offsets()], context);
  const clocks = () => [time?.problems() ?? {}, { outages: links.clocks.problems() }];
  const watched = watchStatus({
    ...parts,
    host: baseAddress.host,
    isRepairEnabled: context.settings.replicator.enabled,
    failingWork,
    jobs: parts.disks.jobs,
    endpoints: publishedEndpoints(parts.endpoints, parts.only),
    supervisor: parts.supervisor,
    ring: () => parts.change.progress(),
    restored: () => restoredFiles(folder),
    shards: parts.objects.shards,
    notes: () => warnings,
    fileSystems: watchFileSystems(folder, membership),
    control: async () =>
      joinStatus([
        await control.status(),
        about('restore', { problems: restoredCopyProblems(folder) }),
        about('rollback', rollbacks()),
        membership.isMember ? {} : { repaired: lostWritesLines(parts.gateway.volumes.lostWrites) },
        about('clock', joinStatus(clocks())),
        about('certificate', tls?.report() ?? {}),
        { notes: await parts.trust.notes() },
        about('region', await regions.refresh().then(() => regions.status() ?? {})),
      ]),
  });
  const lostLogs = watchLostLogs(parts.gateway, context);
  return async () => {
    const [status, count, backup, lost, gaps] = await Promise.all([
      watched(),
      parts.census.refresh(),
      parts.backups.status(),
      lostLogs(),
      logGapProblems(folder, context.clock),
    ]);
    const { suspectBytes } = parts.replicator.status().reclaim;
    const fill = fillOf(status, {
      nowMs: context.clock.nowUs() / 1000,
      reserveBytes: context.settings.storage.reserveBytes,
      growthBytesPerSecond: parts.growth.bytesPerSecond(),
    });
    return {
      ...status,
      ...withFindings(status, lost),
      backup,
      // A failing target does not affect health, which upgrades and maintenance wait for.
      ...listProblems([
        ...(status.problemDetails ?? []),
        ...ofKind(
          'lost-data',
          lost.map(({ what, remedy }) => `${what} are lost. Remedy: ${remedy}`),
        ),
        ...ofKind('lost-data', gaps),
        ...ofKind('backup', backup?.problems ?? []),
      ]),
      notes: [...status.notes, ...(backup?.notes ?? [])],
      capacity: { ...status.capacity, fill, largestBuckets: largestOf(count) },
      space: count && spaceOf(status, count.total, suspectBytes),
      joinedRegions: regions.status()?.regions ?? [],
      warnings: [...warnings, ...(tls?.report().outages ?? [])],
    };
  };
}

const largestOf = (count: Count | undefined) =>
  (count?.containers ?? [])
    .slice(0, largestShown)
    .filter(({ bytes }) => bytes > 0)
    .map((one) => ({ name: one.container, projectId: projectOf(one), bytes: one.bytes }));

function withFindings(
  { verification }: Pick<CloudStatus, 'verification'>,
  lost: readonly Finding[],
) {
  if (verification === undefined || lost.length === 0) return {};
  const findings = [...verification.findings, ...lost];
  const count = verification.lost === null ? null : verification.lost + lost.length;
  return { verification: { ...verification, lost: count, findings } };
}
