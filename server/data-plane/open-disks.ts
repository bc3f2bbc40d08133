/** Wires the calls of `pileus disk` and the metrics of disks and background jobs. */

import type { Handlers } from '#core/control/calls/call-table';
import { diskCalls } from '#membership/disks/disk-calls';
import { registerDiskMetrics, registerJobMetrics } from '#membership/disks/disk-metrics';
import { soleRecovery } from '#membership/disks/loss-recovery';
import { codesInUse } from '#membership/ring/code-width';
import { deviceStatuses, withRebuilds } from '#membership/status/device-status';
import type { NodeJob } from '#membership/status/peer-work';
import type { Verifier } from '#replicator/verify/index';
import type { ControlCalls } from '../interfaces/plane-interfaces.ts';
import { dispatch } from '../operator/dispatch.ts';
import type { ServerContext } from '../process/context.ts';
import { processJobs } from '../workers/worker-threads.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';

type DisksParts = DataPlaneParts &
  Storage & { readonly verifier: Verifier; readonly ofStorage: ControlCalls };

export interface Disks {
  /** A member's failover role replaces `failover-recover`. */
  readonly calls: Handlers<'disk-' | 'failover-recover'>;
  /** The jobs of this process and of the connected nodes. */
  jobs(): Promise<NodeJob[]>;
}

export function openDisks(
  parts: DisksParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Disks {
  const { membership, links, members, control } = parts;
  const { metrics, settings, log } = context;
  const closing = new AbortController();
  opened.defer(() => closing.abort());
  const jobs = async () => [
    ...(await processJobs(context, membership.member ?? 'controller')),
    ...links.work.jobs(),
  ];
  // Every member exports its own disks. Storage nodes have no metrics listener.
  const meteredDevices = async () => {
    const { nodes, members = [] } = membership.map;
    const storageNodes = nodes.filter(({ name }) => !members.some((one) => one.name === name));
    const linked = new Set(membership.isFollower ? [] : storageNodes.flatMap((one) => one.devices));
    const lines = await deviceStatuses(parts, (id) => membership.local.has(id) || linked.has(id));
    return withRebuilds([...lines.values()], await jobs());
  };
  registerDiskMetrics(meteredDevices, metrics);
  registerJobMetrics(jobs, metrics, context.clock);
  const calls: Handlers<'disk-'> = diskCalls({
    ...parts,
    log,
    clock: context.clock,
    closing: closing.signal,
    isRepairEnabled: settings.replicator.enabled,
    codes: () => codesInUse(parts),
    mayAdopt: (disk) => members?.hooks()?.mayAdopt(disk) === true,
    callController: (name, args) =>
      members?.hooks() === undefined
        ? dispatch({ ...parts.ofStorage, ...calls }, name, args)
        : control.call(name, { ...args }, () => {}),
  });
  const recover = soleRecovery({ ...parts, closing: closing.signal });
  return {
    calls: { ...calls, 'failover-recover': ({ acceptLoss }) => recover(acceptLoss === true) },
    jobs,
  };
}
