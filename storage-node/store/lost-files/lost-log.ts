/** Detects a missing or rolled-back log, after which the device needs a refill to serve reads. */
import { type Disk, Failure, type Logger } from '#common';
import type { Log } from '../../log/log.ts';
import { type DeviceIdentity, hasIdentity } from '../identity.ts';
import type { OpenedIndex } from '../open-index.ts';
import { RefillMark } from '../refill-mark.ts';

interface OpenedParts {
  readonly opened: OpenedIndex;
  readonly log: Log;
  readonly refill: RefillMark;
}

interface LogContext {
  readonly folder: string;
  hasPeers(): boolean;
  readonly log: Logger;
}

/**
 * Compares the log with the index. On a mismatch it closes the log, and the index must be rebuilt.
 * Without other replicas the device does not open: a rebuild would delete the blob files, which are
 * still useful if the log is restored.
 */
export async function checkLog(
  { opened: { link, ledger }, log, refill }: OpenedParts,
  { folder, hasPeers, log: logger }: LogContext,
): Promise<'matches' | 'index-is-stale'> {
  const isShort = link.file > log.lastNumber;
  // Compaction may have removed a file that is still listed, but not one with live records.
  let lost: number | undefined;
  for (const number of ledger.files.numbers()) {
    const stats = log.has(number) ? undefined : ledger.find(number);
    if (stats !== undefined && (refill.active || stats.live > stats.tombstones)) lost ??= number;
  }
  if (!isShort && lost === undefined) return 'matches';
  if (!isShort && !hasPeers() && !refill.active) {
    logger.error({ path: log.pathOf(lost ?? 0) }, 'a log file is missing; its records are lost');
    return 'matches';
  }
  await log.close();
  if (!hasPeers()) {
    const message = `Files of ${folder}/log are missing and there is no other replica. Put them back, or empty ${folder} to continue without its data`;
    throw new Failure('corrupt', 'log-missing', message);
  }
  logger.error({ folder }, 'log files are missing; refilling the device');
  await refill.begin();
  return 'index-is-stale';
}

/**
 * Records a loss detected at run time, since the next start cannot recognize an older copy of the
 * folder. Does nothing if another disk is mounted there.
 */
export async function markLostLog(disk: Disk, folder: string, own: DeviceIdentity): Promise<void> {
  if (!(await hasIdentity(disk, folder, own))) return;
  await (await RefillMark.open(disk, folder, false)).begin();
}
