/** Wires the calls of `pileus disk` and the metrics of disks and background jobs. */
import { systemClock, type Undo } from '#common';
import { diskCalls } from '#membership/disks/disk-calls';
import { meterDisks, meterJobs } from '#membership/disks/disk-metrics';
import { deviceLines, withRebuilds } from '#membership/status/device-status';
import type { NodeJob } from '#membership/status/peer-work';
import { codesInUse } from '#membership/status/watch-status';
import type { Handlers } from '../operator/call-table.ts';
import { dispatch } from '../operator/dispatch.ts';
import type { RoleContext } from '../process/context.ts';
import { processJobs } from '../workers/worker-threads.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';

type DisksParts = DataPlaneParts & Storage;

export interface Disks {
  readonly calls: Handlers<'disk-'>;
  /** The jobs of this process and of the connected nodes. */
  jobs(): Promise<NodeJob[]>;
}

export function openDisks(parts: DisksParts, context: RoleContext, opened: Undo): Disks {
  const { membership, links, members, control } = parts;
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
  const calls: Disks['calls'] = diskCalls({
    ...parts,
    log,
    clock: systemClock,
    closing: closing.signal,
    isRepairEnabled: settings.replicator.enabled,
    codes: () => codesInUse(parts),
    askController: (name, args) =>
      members?.hooks() === undefined
        ? dispatch(calls, name, args)
        : control.call(name, { ...args }, () => {}),
  });
  return { calls, jobs };
}
