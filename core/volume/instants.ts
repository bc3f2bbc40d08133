/** Points in time in requests, for volumes whose type has `pileus:retention`. */

import { parseIsoTime } from '#common';
import type { VolumeCore } from './core.ts';
import { volumeFailure } from './failures.ts';
import { timeOf } from './fields.ts';

/** A scheduler hint when cloning a volume, and a metadata key when taking a snapshot. */
export const asOfName = 'pileus:as-of';

export function parseInstant(text: string): number {
  const us = text.includes(':') ? parseIsoTime(text) : undefined;
  if (us !== undefined) return Math.floor(us / 1000);
  throw volumeFailure('invalid-input', {
    why: `${asOfName} must be a time such as 2026-11-28T08:00:00Z, not '${text.slice(0, 64)}'.`,
  });
}

/** Rejects a time outside the retention period. The engine checks it again later. */
export async function retainedInstant(
  core: VolumeCore,
  volumeId: string,
  text: string,
): Promise<number> {
  const atMs = parseInstant(text);
  const { oldestMs } = await core.engine.get(volumeId);
  if (oldestMs === undefined)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volumeId} has no point-in-time history. Retype it to a type with the extra spec pileus:retention.`,
    });
  const nowMs = core.clock.latestUs() / 1000;
  if (atMs >= oldestMs && atMs <= nowMs) return atMs;
  throw volumeFailure('invalid-input', {
    why: `Volume ${volumeId} has no history for ${text.slice(0, 64)}. Choose a time between ${timeOf(Math.ceil(oldestMs) * 1000)}Z and now.`,
    problem: 'no-history',
  });
}
