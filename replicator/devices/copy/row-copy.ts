/** Copies the newest version of a row to the replicas that are missing it. */
import { Failure, isFailure } from '#common';
import {
  type AcceptOutcome,
  compareVersions,
  type Row,
  type RowKey,
  type RowWrite,
  type Version,
} from '#wire';
import type { DeviceClient } from '../device-client.ts';

export type CopyOutcome =
  /** `written` counts the targets that accepted the row; the others have a newer version. */
  | { readonly outcome: 'copied'; readonly bytes: number; readonly written: number }
  /** The next pass retries. `full` are the targets of a row that had no room for it. */
  | { readonly outcome: 'failed'; readonly error: unknown; readonly full?: readonly number[] }
  /** No device has an intact replica. */
  | { readonly outcome: 'irreparable'; readonly reason: string };

/** The signature of `Cluster.renew`. */
export type RenewRow = (key: RowKey & { readonly above: Version }, held: Row) => Promise<void>;

export interface RowCopyOptions {
  readonly wait: (bytes: number) => Promise<void>;
  /** The row, if it was just read from one of the holders. */
  readonly held?: Row | undefined;
  readonly renew?: RenewRow | undefined;
  /**
   * Whether the partition is moving to this device. The move waits until the device has the row.
   */
  readonly isNewcomer?: (peer: DeviceClient) => boolean;
}

export async function copyRow(
  key: RowKey,
  holders: readonly DeviceClient[],
  behind: readonly DeviceClient[],
  { wait, held, renew, isNewcomer = () => false }: RowCopyOptions,
): Promise<CopyOutcome> {
  const found = held === undefined ? await readFirst(key, holders) : { row: held };
  if ('outcome' in found) return found;
  const { row } = found;
  const body = row.body ?? Buffer.alloc(0);
  const { version, deleted, meta, bytes } = row;
  const write: RowWrite = { key, version, deleted, meta, bytes, body, copied: true };
  const size = meta.length + body.length;
  await wait(size * behind.length);
  const outcomes = await Promise.allSettled(
    behind.map((peer) => peer.call((service) => service.acceptRow(write))),
  );
  for (const peer of behind) peer.writtenBytes += size;
  const full = behind.filter((_, at) => isFullAnswer(outcomes[at])).map(({ device }) => device);
  const rejected = outcomes.filter((outcome) => outcome.status === 'rejected');
  const refused = rejected.find(isFullAnswer) ?? rejected[0];
  if (refused !== undefined)
    return { outcome: 'failed', error: refused.reason, ...(full.length > 0 && { full }) };
  const isTaken = (at: number) => {
    const outcome = outcomes[at];
    return outcome?.status === 'fulfilled' && outcome.value.outcome === 'ok';
  };
  const refusing = behind.filter((_, at) => !isTaken(at));
  try {
    // A replica blocked by a Paxos promise would stay stale until the row is written again.
    const states = await Promise.all(refusing.map((peer) => heldBy(peer, key, row)));
    if (states.some((one) => one !== 'newer')) {
      await renew?.({ ...key, above: outcomes.reduce(newerRefusal, version) }, row);
      // A quorum has the new version, possibly without this device; the next pass checks.
      if (states.includes('unknown') || refusing.some(isNewcomer))
        return { outcome: 'failed', error: heldUp(key) };
    }
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { outcome: 'failed', error };
  }
  const written = behind.length - refusing.length;
  return { outcome: 'copied', bytes: size * written, written };
}

const isFullAnswer = (answer: PromiseSettledResult<AcceptOutcome> | undefined): boolean =>
  answer?.status === 'rejected' && isFailure(answer.reason) && answer.reason.code === 'device-full';

/** A majority may accept a ballot that is too low for the one device with a promise. */
function newerRefusal(newest: Version, answer: PromiseSettledResult<AcceptOutcome>): Version {
  if (answer.status === 'rejected' || answer.value.outcome === 'ok') return newest;
  return compareVersions(answer.value.by, newest) > 0 ? answer.value.by : newest;
}

/**
 * The state of the row on a device that refused a copy; a missing row counts as `older`. Only a
 * promise makes a device refuse a copy; a purged tombstone does not.
 */
async function heldBy(
  peer: DeviceClient,
  key: RowKey,
  { version }: Row,
): Promise<'older' | 'newer' | 'unknown'> {
  try {
    const found = await peer.call((service) => service.readRow(key, { body: false }));
    return found === undefined || compareVersions(found.version, version) < 0 ? 'older' : 'newer';
  } catch (error) {
    // The device cannot read the row until it receives a copy.
    if (isFailure(error) && (error.kind === 'corrupt' || error.code === 'device-refilling'))
      return 'unknown';
    throw error;
  }
}

function heldUp(key: RowKey): Failure {
  const message =
    'A device rejected the row because it promised a newer ballot. The next pass retries';
  return new Failure('busy', 'row-promised', message, { facts: { table: key.table } });
}

async function readFirst(
  key: RowKey,
  holders: readonly DeviceClient[],
): Promise<{ readonly row: Row } | CopyOutcome> {
  let failed: unknown;
  let corrupt: unknown;
  for (const peer of holders) {
    try {
      const row = await peer.call((service) => service.readRow(key, { body: true }));
      if (row === undefined) continue;
      peer.readBytes += row.meta.length + row.bodyLength;
      return { row };
    } catch (error) {
      if (isFailure(error, 'corrupt')) corrupt = error;
      // A version that only a refilling device has was never acknowledged. The version is found
      // after the refill.
      else if (!isFailure(error) || error.code !== 'device-refilling') failed = error;
    }
  }
  if (failed !== undefined) return { outcome: 'failed', error: failed };
  if (corrupt !== undefined)
    return { outcome: 'irreparable', reason: 'no intact replica of the row' };
  // The row has disappeared from all holders, so nothing is left to copy.
  return { outcome: 'copied', bytes: 0, written: 0 };
}
