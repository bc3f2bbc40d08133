/** Rows cannot overflow, so the controller runs `pileus ring apply` before they fill the SSDs. */
import { Failure, sumOf } from '#common';
import { devicesOfClass, usedClasses } from '#ring';
import { trialGrowth, usesSsds } from '../ring/class-survey.ts';
import { surveyDisks } from '../ring/hardware.ts';
import { applyRing, type RingCallsParts } from './ring-calls.ts';

/** Fuller hard disks have nothing to offer, and the change would give up their class too. */
const freeShareMin = 0.05;

/** Fails if the change is needed and cannot begin, so that `status` names the cause. */
export async function relieveSsds(parts: RingCallsParts): Promise<void> {
  const { membership, change } = parts;
  const { ring } = membership.map;
  if (!usesSsds(ring) || membership.isFollower || change.isRunning) return;
  const disks = await surveyDisks(membership);
  const devices = ring.devices.flatMap((one) => (one?.weight ? one : []));
  const survey = trialGrowth(ring, disks)?.classes;
  const width = ring.rows.length;
  if (usedClasses({ devices, width }, { old: ring, survey }).includes('ssd')) return;
  const hard = devicesOfClass(devices, 'hdd').flatMap(({ id }) => disks.get(id) ?? []);
  const freeBytes = sumOf(hard.map((one) => one.freeBytes));
  if (freeBytes < freeShareMin * (freeBytes + sumOf(hard.map((one) => one.usedBytes)))) return;
  // The waves would wait for such a device, and keep it from being replaced.
  const absent = devices.flatMap(({ id, device }) => (disks.has(id) ? [] : device));
  if (absent.length > 0) {
    const message = `The SSDs are nearly full, and their data cannot move without ${absent.join(', ')}`;
    throw new Failure('unreachable', 'disks-absent', message);
  }
  await applyRing(parts, { weights: {}, remove: [] });
}
