/** Plans and progress of ring changes, as text. */

import { renderBytes } from '#common/amounts';
import type { RingPlan, RingProgress } from '#membership/call-types';

export function renderRingPlan(plan: RingPlan): string {
  const { lowers, lacks, fragments_moved: fragments = 0 } = plan;
  const warning = [
    ...(lowers === undefined ? [] : [`Warning: ${lowers}`]),
    ...(lacks === undefined ? [] : [`The change does not fit: ${lacks}`]),
  ];
  const classes = (plan.classes ?? []).map(renderClass);
  if (plan.replicas_moved + fragments === 0)
    return [...replicaLines(plan), warning[0] ?? 'Nothing would move.', ...classes].join('\n');
  const { exposure } = plan;
  const rate = `${renderBytes(plan.bytes_per_second)}/s`;
  const lines = [
    ...replicaLines(plan),
    `${plan.replicas_moved} replicas of ${plan.partitions_touched} of ${plan.partitions} partitions${fragments > 0 ? ` and ${fragments} entries of fragment tables` : ''} move: ${renderBytes(plan.bytes)}, ${renderTime(plan.seconds)} at ${rate}, in ${plan.waves} waves`,
    `balance ${plan.balance_before.toFixed(2)} % → ${plan.balance_after.toFixed(2)} %`,
    `${exposure.in_motion_max} replica of a partition moves at a time; meanwhile it needs ${exposure.majority_while_moving} of its ${exposure.owners_while_moving} owners`,
    ...classes,
    ...warning,
  ];
  if (exposure.short_of_copies > 0)
    lines.push(
      `${exposure.short_of_copies} partitions have fewer copies than they should until then: ${exposure.unwell.join(', ')}`,
    );
  for (const { node, partitions } of exposure.needed)
    lines.push(
      `${node} cannot be stopped afterwards: ${partitions} partitions would have no majority without it`,
    );
  // A cloud of an earlier version does not send the field.
  for (const policy of exposure.policies_unusable ?? [])
    lines.push(
      `storage policy ${policy} needs more devices than remain: its containers will store replicas`,
    );
  lines.push(
    '',
    'device  node          region  zone  weight  share before  after    arriving    leaving',
  );
  for (const one of plan.devices)
    lines.push(
      [
        one.device.padEnd(7),
        one.node.padEnd(13),
        String(one.region).padEnd(7),
        String(one.zone).padEnd(5),
        String(one.weight).padEnd(7),
        percent(one.share_before).padEnd(13),
        percent(one.share_after).padEnd(8),
        renderBytes(one.arriving_bytes).padEnd(11),
        renderBytes(one.leaving_bytes),
      ].join(' '),
    );
  lines.push('');
  for (const { from, to, bytes } of plan.links)
    lines.push(`${from} → ${to}: ${renderBytes(bytes)}`);
  return lines.join('\n');
}

export function replicaLines({ replicas }: RingPlan): string[] {
  if (replicas === undefined) return [];
  const { before, after, limit } = replicas;
  const lines: string[] = [];
  if (after !== before)
    lines.push(
      `The number of replicas ${after > before ? 'rises' : 'falls'} from ${before} to ${after}.`,
    );
  if (after !== before && after === 2)
    lines.push('Both replicas are needed to serve data, and either can restore the other.');
  if (limit !== undefined)
    lines.push(
      `The cloud keeps ${after} ${after === 1 ? 'replica' : 'replicas'}, because with ${limit.wanted} ${limit.because}. Add a disk or delete data, then run \`pileus ring apply\`.`,
    );
  return lines;
}

function renderClass({
  name,
  devices,
  used,
  used_before,
}: NonNullable<RingPlan['classes']>[number]) {
  const data = name === 'ssd' ? 'metadata, volumes and small objects' : 'large objects';
  const title = `${name} (${devices.join(', ') || 'no device'})`;
  if (used) return `${title}: for ${data}`;
  return `${title}: ${used_before ? 'no longer' : 'not'} used as a class, so ${data} are on all disks`;
}

const passTexts = {
  fragments: 'moving fragments',
  'old-copies': 'deleting the old copies in a full repair pass',
} as const;

/** A clause to append, or nothing. */
export const passText = ({ pass }: RingProgress): string => (pass ? `, ${passTexts[pass]}` : '');

export function renderRingProgress(now: RingProgress): string {
  const moved = `${renderBytes(now.moved_bytes)} of ${renderBytes(now.planned_bytes)} moved`;
  const wave =
    now.partitions === 0
      ? ''
      : `, ${now.settled} of ${now.partitions} partitions of this one settled`;
  const waits = now.waits_for.length === 0 ? '' : `; waits for ${now.waits_for.join(', ')}`;
  const { full = [] } = now;
  const undo = now.state === 'running' ? ', or run `pileus ring undo`' : '';
  const remedy =
    full.length === 0
      ? ''
      : `; no room on ${full.join(', ')}: free space there, or add a disk with \`pileus disk add\`${undo}`;
  const failed = now.last_error === null ? '' : `; ${now.last_error}`;
  if (now.state === 'none') return `ring    epoch ${now.epoch}, no change in progress`;
  return `ring    epoch ${now.epoch}, change ${now.state}: ${now.wave} of ${now.waves} waves${wave}, ${moved}${passText(now)}${waits}${remedy}${failed}`;
}

const percent = (share: number): string => `${(share * 100).toFixed(2)} %`;

function renderTime(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}
