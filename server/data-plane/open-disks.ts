/** Wires the calls of `pileus disk`, and the metrics of disks and background jobs, into the data plane. */
import { systemClock, type Undo } from '#common';
import { type DiskCallsParts, diskCalls } from '#membership/disks/disk-calls';
import { meterDisks, meterJobs } from '#membership/disks/disk-metrics';
import type { Links } from '#membership/nodes/links';
import type { NodeJob } from '#membership/nodes/peer-work';
import { deviceLines, withRebuilds } from '#membership/status/device-status';
import { codesInUse } from '#membership/status/watch-status';
import type { CodingPolicy } from '#objects';
import type { Replicator } from '#replicator';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { Handlers } from '../operator/call-table.ts';
import type { RoleContext } from '../process/context.ts';
import { processJobs } from '../workers/worker-threads.ts';

export interface DisksParts extends Pick<DiskCallsParts, 'folder' | 'membership' | 'ownDevices'> {
  readonly replicator: Replicator;
  readonly links: Pick<Links, 'work'>;
  readonly policies: readonly CodingPolicy[];
  /** Runs an operator's call where it belongs. */
  readonly call: ControlPlane['call'];
}

export interface Disks {
  readonly calls: Handlers<'disk-'>;
  /** Of this process, and of the nodes that are linked to it. */
  jobs(): Promise<NodeJob[]>;
}

export function openDisks(parts: DisksParts, context: RoleContext, opened: Undo): Disks {
  const { membership, links, call } = parts;
  const { metrics, settings, log } = context;
  const closing = new AbortController();
  opened.add(() => closing.abort());
  const jobs = async () => [
    ...(await processJobs(context, membership.member ?? 'controller')),
    ...links.work.jobs(),
  ];
  // Every member exports its own disks. Storage nodes have no metrics listener.
  const meteredDevices = async () => {
    const { nodes, members = [] } = membership.map;
    const storageNodes = nodes.filter(({ name }) => !members.some((one) => one.name === name));
    const linked = new Set(membership.isFollower ? [] : storageNodes.flatMap((one) => one.devices));
    const lines = await deviceLines(parts, (id) => membership.local.has(id) || linked.has(id));
    return withRebuilds([...lines.values()], await jobs());
  };
  meterDisks(meteredDevices, metrics);
  meterJobs(jobs, metrics, systemClock);
  const calls = diskCalls({
    ...parts,
    log,
    clock: systemClock,
    closing: closing.signal,
    isRepairEnabled: settings.replicator.enabled,
    codes: () => codesInUse(parts),
    askController: (name, args) => call(name, { ...args }, () => {}),
  });
  return { calls, jobs };
}
