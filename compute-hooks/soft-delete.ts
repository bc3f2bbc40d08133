/** How long deleted servers stay restorable. */
import type { ComputeCore } from './core.ts';
import type { ServerRow } from './tables.ts';

/** 0 deletes the server at once. */
export function softDeleteMs({ settings }: ComputeCore, restorable: boolean): number {
  const { reclaimAfterMs, restorableMs } = settings;
  return reclaimAfterMs > 0 || !restorable ? reclaimAfterMs : restorableMs;
}

/** For a soft-deleted server. `hosts/reclaim.ts` deletes it after this time. */
export const restorableUntilUs = (core: ComputeCore, row: ServerRow): number =>
  row.retired_until_us ?? row.updated_at_us + softDeleteMs(core, true) * 1000;
