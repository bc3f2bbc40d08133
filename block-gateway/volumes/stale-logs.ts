/** Releases old write-log files and shared memory from a crash that no recovery would use. */

import { isFailure } from '#common';
import type { EngineContext } from '../engine/context.ts';
import { volumeIdText } from '../engine/encoding.ts';
import type { Run } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import type { OldLog } from '../engine/log/old-logs.ts';

/** Runs at startup. A volume whose head cannot be read keeps its files until the next start. */
export async function releaseStaleLogs(
  context: Pick<EngineContext, 'tables' | 'oldLogs' | 'sharedSegments' | 'log'>,
): Promise<void> {
  const { tables, oldLogs, sharedSegments, log } = context;
  for (const volume of new Set([...oldLogs.claimants(), ...sharedSegments.claimants()])) {
    try {
      const head = await findHead(tables, volumeIdText(Buffer.from(volume, 'hex')));
      const run = head?.state === 'deleting' ? undefined : head?.tail.at(-1);
      for (const file of oldLogs.claimsOf(volume)) {
        const isNeeded = run !== undefined && run.end === undefined && mayFollow(file, run);
        if (!isNeeded) await oldLogs.remove([file]);
      }
      sharedSegments.release(volume, run?.end === undefined ? run?.epoch : undefined);
    } catch (error) {
      if (!isFailure(error)) throw error;
      log.warn({ err: error, volume }, "could not check a volume's write-log files; keeping them");
    }
  }
}

/** Whether the file belongs to the open run, which is all that recovery reads. */
function mayFollow({ label }: OldLog, run: Run): boolean {
  return label.epoch === run.epoch && label.number >= run.first;
}
