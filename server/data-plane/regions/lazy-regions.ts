/**
 * Loads the code for joined regions only when a region record exists or a command creates that
 * record.
 */

import { Type } from 'typebox';
import { Failure, isFailure, pollAfter, type Timer, unlessLate } from '#common';
import { onceSuccessful } from '#common/work/once-successful';
import type { Handlers } from '#core/control/calls/call-table';
import { ControlRecords } from '#quorum/control-records';
import { policyCalls, regionMissing } from '../calls/policy-calls.ts';
import type { RegionLogs } from '../calls/request-calls.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { OpenedRegions, RegionParts } from './open-regions.ts';

export interface LazyRegions {
  readonly calls: Handlers<'region-' | 'to-regions' | 'policy-' | 'conflict-'>;
  /** Undefined in a cloud without regions. */
  status(): ReturnType<OpenedRegions['status']> | undefined;
  /** Undefined until the link is open. */
  buckets(): ReturnType<OpenedRegions['buckets']>;
  link(): OpenedRegions['link'] | undefined;
  /** Updates what `status` says about under-replicated resources. Waits only briefly. */
  refresh(): Promise<void>;
  /** For a rotation of the CA. Does nothing in a cloud without regions. */
  replaceLinkKey(generation: number): Promise<void>;
  /** The regions that still accept the former link key, each with the remedy. */
  linkKeyProblems(): string[];
  /** The request logs of the other regions. */
  requestLogs(): RegionLogs | undefined;
  /** Opens the link if the region record exists. */
  start(): Promise<void>;
}

type LazyRegionsParts = RegionParts & Pick<DataPlaneParts, 'supervisor' | 'membership'>;

const pollMs = 2_000;
/** Startup waits at most this long for the ring. */
const startMsMax = 3_000;

export function lazyRegions(parts: LazyRegionsParts, opened: AsyncDisposableStack): LazyRegions {
  const { clock } = parts.context;
  const isSupported = parts.supervisor !== undefined;
  // Another member may create the record.
  const hasOtherMembers = () => parts.membership.map.nodes.length > 0;
  const roles = new AsyncDisposableStack();
  let regions: OpenedRegions | undefined;
  let timer: Timer | undefined;
  let isKnownAbsent = false;
  let isClosed = false;
  const open = onceSuccessful(async () => {
    const message = 'Joined regions need a cloud that pileus up runs, not pileus run';
    if (!isSupported) throw new Failure('invalid', 'regions-unsupported', message);
    regions = await (await import('./open-regions.ts')).openRegions(parts, roles);
    return regions;
  });
  const find = async (): Promise<OpenedRegions | undefined> => {
    if (regions !== undefined || (isKnownAbsent && !hasOtherMembers())) return regions;
    const records = new ControlRecords(parts.cluster.tables, 'region', Type.Unknown());
    isKnownAbsent = (await records.find('self')) === undefined;
    return isKnownAbsent || isClosed ? undefined : open();
  };
  const existing = async () => {
    const link = await find();
    if (link !== undefined) return link.calls;
    throw regionMissing();
  };
  const poll = async (): Promise<void> => {
    await find().catch((error: unknown) => {
      // `status` already reports a ring without quorum.
      const level = isClosed || isFailure(error, 'unreachable') ? 'debug' : 'error';
      parts.context.log[level]({ err: error }, 'cannot open the joined regions; retrying');
    });
    if (regions === undefined && !isClosed)
      timer = pollAfter(parts.context, pollMs, () => void poll());
  };
  opened.defer(async () => {
    isClosed = true;
    timer?.cancel();
    await regions?.disconnect();
    await roles.disposeAsync();
  });
  return {
    calls: {
      ...policyCalls(parts.objects, () => regions?.buckets()),
      'region-invite': async (...call) => (await open()).calls['region-invite'](...call),
      'region-join': async (...call) => (await open()).calls['region-join'](...call),
      'region-status': async (...call) => (await find())?.calls['region-status'](...call) ?? [],
      'region-wait': async (...call) => (await existing())['region-wait'](...call),
      'region-behind-list': async (...call) =>
        (await find())?.calls['region-behind-list'](...call) ?? [],
      'region-verify': async (...call) => (await existing())['region-verify'](...call),
      'region-set': async (...call) => (await existing())['region-set'](...call),
      'region-remove': async (...call) => (await existing())['region-remove'](...call),
      'region-protect': async (...call) => (await existing())['region-protect'](...call),
      'region-under-replicated': async (...call) =>
        (await find())?.calls['region-under-replicated'](...call) ?? [],
      'to-regions': async (...call) => (await open()).calls['to-regions'](...call),
    },
    status: () => regions?.status(),
    buckets: () => regions?.buckets(),
    link: () => regions?.link,
    requestLogs: () => regions?.requestLogs,
    refresh: async () => regions?.refresh(),
    replaceLinkKey: async (generation) => (await find())?.key.replace(generation),
    linkKeyProblems: () => regions?.key.problems() ?? [],
    start: async () => {
      if (isSupported) await unlessLate(clock, startMsMax, poll());
    },
  };
}
