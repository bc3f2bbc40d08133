/** Connects the reports and the restoration of lost copies to buckets and to the control plane. */

import type { Handlers } from '#core/control/calls/call-table';
import type { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';
import type { LinkEndpoint } from '#replicator/regions/link-endpoint';
import { ProtectionBoard } from '#replicator/regions/protection/protection-board';
import { protectionCalls } from '#replicator/regions/protection/protection-calls';
import type { Protection } from '#replicator/regions/protection/protection-interfaces';
import type { JoinedRegionStatus } from '#replicator/regions/region-status';
import { controlService, type PeerCalls } from '../../interfaces/region-calls.ts';
import type { RegionContext } from './region-context.ts';

/** With very many buckets, `region remove` prints the buckets that were found by then. */
const surveyMsMax = 20_000;

export function openProtection(
  { context, control }: Pick<RegionContext, 'context' | 'control'>,
  link: LinkEndpoint,
  buckets: () => AsyncBuckets | undefined,
) {
  const peer = controlService<PeerCalls>(control, 'peer');
  const volume: Protection = {
    list: (after, limit) => peer.underReplicatedVolumes(after, limit),
    restore: (replacements) => peer.protectVolumes(replacements),
  };
  const kinds = () => {
    const bucket = buckets()?.protection;
    return bucket && { bucket, volume };
  };
  const parts = { ...context, ...link, kinds };
  const board = new ProtectionBoard(parts);
  board.meter(context.metrics);

  const withSummary = (lines: readonly JoinedRegionStatus[]): JoinedRegionStatus[] =>
    lines.map((line) =>
      line.state === 'local' ? { ...line, under_replicated: board.summary() } : line,
    );
  const calls: Handlers<'region-'> = {
    ...link.commands,
    ...protectionCalls({ ...parts, board }),
    'region-status': async (...call) => {
      const [lines] = await Promise.all([link.commands['region-status'](...call), board.refresh()]);
      return withSummary(lines);
    },
    'region-remove': async (...call) => {
      const removed = await link.commands['region-remove'](...call);
      await board.survey(surveyMsMax);
      return { ...removed, under_replicated: board.summary() };
    },
  };
  return { board, calls, withSummary };
}
