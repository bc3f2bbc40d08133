/** Rows cannot overflow, so the controller runs `pileus ring apply` before they fill the SSDs. */
import { Failure } from '#common';
import { usedClasses } from '#ring';
import { advice } from '../advice/advice.ts';
import { trialGrowth, usesSsds } from '../ring/class-survey.ts';
import { surveyDisks } from '../ring/hardware.ts';
import { applyRing, type RingCallsParts } from './ring-calls.ts';

/** Fails if the change is needed and cannot begin, so that `status` names the cause. */
export async function relieveSsds(parts: RingCallsParts): Promise<void> {
  const { membership, change } = parts;
  const { ring } = membership.map;
  if (!usesSsds(ring) || membership.isFollower || change.isRunning) return;
  const disks = await surveyDisks(membership);
  const devices = ring.devices.flatMap((one) => (one?.weight ? one : []));
  const survey = trialGrowth(ring, disks)?.classes;
  const width = ring.rows.length;
  const kept = usedClasses({ devices, width }, { old: ring, survey });
  if (kept.includes('ssd')) return;
  // Mixing all data is the operator's decision, because it may gain no space.
  if (ring.classes?.includes('hdd') && !kept.includes('hdd')) {
    const message = `The SSDs are nearly full, and the hard disks have no room for their data. Add disks, or to spread all data over both classes, ${advice('rebalance', {})}`;
    throw new Failure('conflict', 'ring-too-small', message);
  }
  // The waves would wait for such a device, and keep the device from being replaced.
  const absent = devices.flatMap(({ id, device }) => (disks.has(id) ? [] : device));
  if (absent.length > 0) {
    const message = `The SSDs are nearly full, and their data cannot move without ${absent.join(', ')}`;
    throw new Failure('unreachable', 'disks-absent', message);
  }
  await applyRing(parts, { weights: {}, remove: [] });
}
