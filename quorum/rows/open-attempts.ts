/**
 * Ends an attempt whose outcome its writer does not know:
 *
 * 1. Get a version chosen that is not older than the attempt. A read usually finds such a version;
 *    otherwise a rewrite creates it. No replica that has this version can accept the attempt any
 *    more.
 * 2. Ask the primaries which versions they have accepted since the attempt's.
 * 3. Decide (`find-outcome.ts`). If a replica that lags could tip the balance, ask again.
 */
import { Failure, isFailure } from '#common';
import { compareVersions, type RowKey, sameVersion, type Version } from '#wire';
import type { Core } from '../core.ts';
import { afterGrace } from '../replica.ts';
import type { OpenAttempt } from '../tables.ts';
import { type FoundOutcome, findOutcome, type Testimony } from './find-outcome.ts';
import { InterruptedWrite, isRowFenced } from './row-fences.ts';
import type { RowReader } from './row-reader.ts';
import { contended, type RowRegister } from './row-register.ts';
import type { RowRepair } from './row-repair.ts';

export interface OpenAttemptParts {
  readonly core: Core;
  readonly register: RowRegister;
  readonly reader: RowReader;
  readonly repair: RowRepair;
}

/** Far less than the hour after which a tombstone may be purged, with all trace of the attempt. */
const openMsMax = 120_000;
const inquiriesMax = 8;

/**
 * The version under which the attempt took effect, or undefined if it never will. A higher fence
 * fails as `InterruptedWrite`, and every other failure as no-quorum.
 */
export async function closeAttempt(
  parts: OpenAttemptParts,
  key: RowKey,
  open: OpenAttempt,
): Promise<Version | undefined> {
  try {
    const found = await inquire(parts, key, open);
    const ageMs = parts.core.clock.monotonicMs() - open.startedMs;
    if (found === 'unknown' || (found === 'never' && ageMs > openMsMax))
      throw contended(key, 'No majority of the replicas agrees on whether it has the write');
    open.isClosed = true;
    return found === 'never' ? undefined : found;
  } catch (error) {
    if (isRowFenced(error)) throw new InterruptedWrite(open);
    if (!isFailure(error) || error.kind === 'bug') throw error;
    throw unknownOutcome(key, 'Too few of its devices agree on it', error);
  }
}

export function unknownOutcome({ table }: RowKey, why: string, cause?: unknown): Failure {
  const message = `The outcome of the write is unknown. ${why}. Read the current state before retrying`;
  const facts = { what: 'write', table };
  return new Failure('unreachable', 'no-quorum', message, { facts, cause });
}

async function inquire(
  parts: OpenAttemptParts,
  key: RowKey,
  open: OpenAttempt,
): Promise<FoundOutcome> {
  const { core, repair } = parts;
  const attempt = open.version;
  const chosen = await seal(parts, key, open);
  if (sameVersion(chosen, attempt)) return chosen;
  for (let inquiry = 1; ; inquiry++) {
    const primaries = [open.placement, core.placement].map((one) => one.primariesOf(key.hash));
    const judge = (testimonies: readonly Testimony[]) =>
      findOutcome({ attempt, chosen, testimonies, primaries });
    const testimonies = await askPrimaries(core, key, {
      since: attempt,
      isEnough: (some) => judge(some) !== 'unknown',
    });
    const found = judge(testimonies);
    if (found !== 'unknown' || inquiry === inquiriesMax) return found;
    for (const { device, row } of testimonies)
      if (row === undefined || compareVersions(row.version, chosen) < 0) repair.later(key, device);
    await core.backOff(inquiry);
  }
}

/** Step 1. A read might complete an attempt that most replicas had refused for a fence. */
async function seal(
  { core, reader, register }: OpenAttemptParts,
  key: RowKey,
  { version, acceptedBy }: OpenAttempt,
): Promise<Version> {
  const patientUntilMs = core.clock.monotonicMs() + core.settings.rowTimeoutMs;
  for (let round = 0, losses = 0; losses < core.settings.updateAttemptsMax; round++) {
    if (round > 0) await register.retrying(round);
    try {
      const isReadFirst = acceptedBy === undefined || round > 0;
      const read = isReadFirst ? (await reader.read(key, false))?.version : undefined;
      if (read !== undefined && compareVersions(read, version) >= 0) return read;
      const reached = await register.reach(key, version, acceptedBy);
      if (reached !== undefined) return reached;
      losses += 1;
    } catch (error) {
      if (!isOverload(error) || core.clock.monotonicMs() > patientUntilMs) throw error;
    }
  }
  throw contended(key);
}

/** A full queue empties within moments, and is no reason to leave an outcome unknown. */
const isOverload = (error: unknown): boolean =>
  isFailure(error) &&
  (error.code === 'too-many-waiting' ||
    (error.cause instanceof AggregateError && error.cause.errors.some(isOverload)));

/** Step 2. A device that fails contributes no history, unless it reports a higher fence. */
function askPrimaries(
  core: Core,
  key: RowKey,
  ask: { readonly since: Version; isEnough(some: readonly Testimony[]): boolean },
): Promise<readonly Testimony[]> {
  const waiting = new Set(core.ownersOf(key.hash).filter(({ isSilent }) => !isSilent));
  const testimonies: Testimony[] = [];
  const want = { body: false, historySince: ask.since };
  return new Promise((resolve, reject) => {
    let fenced: unknown;
    const end = () => {
      grace?.cancel();
      if (fenced === undefined || ask.isEnough(testimonies)) resolve([...testimonies]);
      else reject(fenced);
    };
    const grace = afterGrace(waiting, end);
    if (waiting.size === 0) end();
    for (const replica of waiting)
      void replica
        .call('row', 0, (device) => device.readRow(key, want))
        .then(
          (row) => testimonies.push({ device: replica.device, row }),
          (error: unknown) => {
            if (isRowFenced(error)) fenced = error;
          },
        )
        .then(() => {
          waiting.delete(replica);
          if (waiting.size === 0 || ask.isEnough(testimonies)) end();
        });
  });
}
