/** The ring change that the hardware calls for. Pileus never starts that change by itself. */
import { isFailure } from '#common';
import { commandName } from '#common/system/environment';
import type { RingPlan } from '#membership/call-types';
import type { DataFolder } from '#membership/folder/data-folder';
import { sizesOf } from '#membership/ring/hardware';
import { roundWeight } from '#membership/ring/new-devices';
import type { CloudStatus } from '#membership/status/cloud-status';
import { disksIn } from '#membership/status/shared-drives';
import { gainMin } from '#membership/status/unbalanced-codes';
import { call } from '#server/operator/client';
import { renderRingPlan } from '../commands/ring/ring-text.ts';

export async function ringAdvice(folder: DataFolder, status: CloudStatus): Promise<string[]> {
  const used = status.devices.filter(({ weight }) => weight > 0);
  if (!status.healthy || used.length === 0) return [];
  const bytes = sizesOf(disksIn(new Map(used.entries())));
  const sizes = new Map(used.map(({ name }, at) => [name, bytes.get(at) ?? 0]));
  const ratios = used.map(({ name, weight }) => (sizes.get(name) ?? 0) / weight);
  const isUneven = Math.max(...ratios) > gainMin * Math.min(...ratios);
  const shared = status.capacity.sharedDrives ?? [];
  const isCrowded = shared.length > 0 && !shared.some(({ length }) => length >= used.length);
  if (!isUneven && !isCrowded) return [];
  const weights = [...sizes].flatMap(([name, size]) =>
    isUneven ? [[name, roundWeight(size / 2 ** 30)] as const] : [],
  );
  const request = { weights: Object.fromEntries(weights), remove: [] };
  const plan = await call(folder, 'ring-plan', request).catch((error: unknown) => {
    // A change is in progress, or the controller is away.
    if (!isFailure(error) || error.kind === 'bug') throw error;
  });
  if (plan === undefined || plan.replicas_moved === 0) return [];
  const gain = holdings(plan, sizes, 'share_after') / holdings(plan, sizes, 'share_before');
  if (gain < gainMin && !isCrowded) return [];
  const why =
    gain >= gainMin
      ? `With weights that follow the sizes of the disks, ${Math.round(100 * (gain - 1))} % more would fit`
      : 'The ring does not match the disks below its devices';
  const options = weights.map(([name, weight]) => ` --weight ${name}=${weight}`).join('');
  return [`${why}. Run \`${commandName} ring apply${options} --wait\`:\n${renderRingPlan(plan)}`];
}

/** Until the first device is full. */
function holdings(
  { devices }: RingPlan,
  sizes: ReadonlyMap<string, number>,
  share: 'share_before' | 'share_after',
): number {
  const filled = devices.filter((one) => one[share] > 0 && sizes.has(one.device));
  return Math.min(...filled.map((one) => (sizes.get(one.device) ?? 0) / one[share]));
}
