/**
 * Runs one attempt of a write on the row's primaries, under the version that its writer chose.
 *
 * - An unconditional attempt is an accept without a prepare, in one round trip.
 * - A conditional attempt is a Paxos round, whose prepare must find the expected version.
 * - A single replica of this process compares and accepts in one step.
 *
 * An exception means that no replica has accepted the attempt, except for an unconditional attempt
 * that lacks a quorum or space, and for an attempt that is late for garbage collection.
 */
import { unlessLate } from '#common';
import {
  type AcceptOutcome,
  type AttemptOutcome,
  compareVersions,
  noVersion,
  type Row,
  type RowAttempt,
  sameVersion,
  type Version,
} from '#wire';
import type { Core } from '../core.ts';
import { type Quorum, quorumFailure } from '../quorum.ts';
import { checkNotLate } from '../rows/held-references.ts';
import type { AcceptResult, RowRegister } from '../rows/row-register.ts';

export interface AttemptParts {
  readonly core: Core;
  readonly register: RowRegister;
}

const written: AttemptOutcome = { outcome: 'written' };

export function runAttempt(parts: AttemptParts, attempt: RowAttempt): Promise<AttemptOutcome> {
  const { expected } = attempt;
  return expected === undefined ? overwrite(parts, attempt) : swap(parts, attempt, expected);
}

async function overwrite(
  { core, register }: AttemptParts,
  attempt: RowAttempt,
): Promise<AttemptOutcome> {
  const calls: Promise<unknown>[] = [];
  const result = await register.accept(attempt, { onCall: (call) => calls.push(call) });
  const { verdict, quorum } = result;
  if (verdict !== 'enough') {
    await checkNotLate(core, quorum.failures);
    const isRejected = quorum.isFenced || quorum.newestRefusal !== undefined;
    const isOfOneCause = [0, quorum.failures.length].includes(quorum.fullDevices);
    if (!isRejected && isOfOneCause) throw quorumFailure('write', quorum.failures);
    return withoutMajority(result);
  }
  const agreed = agreedPrevious(quorum, attempt.version);
  if (agreed !== undefined) return agreed;
  await unlessLate(core.clock, core.settings.stragglerWaitMs / 10, Promise.allSettled(calls));
  return agreedPrevious(quorum, attempt.version) ?? { outcome: 'written', isPreviousUnknown: true };
}

/**
 * The caller frees the blobs of the replaced row. A row that only a minority had may be an attempt
 * that its writer is about to repeat with the same blobs, so a majority must name the same row.
 */
function agreedPrevious(
  { answers, thresholds }: Quorum<AcceptOutcome>,
  version: Version,
): AttemptOutcome | undefined {
  const replaced: (Row | undefined)[] = [];
  // A reader may have written this very attempt back to the device already.
  for (const { value } of answers)
    if (value.outcome === 'ok' && !sameVersion(value.previous?.version, version))
      replaced.push(value.previous);
  for (const previous of replaced) {
    let holders = 0;
    for (const other of replaced) holders += Number(sameVersion(other?.version, previous?.version));
    if (holders >= thresholds.majority) return { outcome: 'written', previous };
  }
  return undefined;
}

async function swap(
  { core, register }: AttemptParts,
  attempt: RowAttempt,
  expected: Version,
): Promise<AttemptOutcome> {
  const { key, version } = attempt;
  const primaries = core.primariesOf(key.hash);
  // A remote device may be of release 0.7, which ignores the condition.
  if (primaries.length === 1 && primaries[0]?.isRemote === false)
    return outcomeOfSwap(core, await register.accept(attempt));
  const promised = await register.prepare(key, version);
  if ('by' in promised) return { outcome: 'refused', by: promised.by };
  const present = promised.present?.version ?? noVersion;
  if (sameVersion(present, expected)) {
    const write = { ...attempt, expected: undefined };
    return outcomeOfSwap(core, await register.acceptPrepared(write, promised));
  }
  // The writer's next read might miss a row on a minority, and expect the same version again. The
  // rewrite takes a ballot of its own, because the attempt's version must never name another value.
  if (!promised.settled && compareVersions(present, expected) > 0)
    await register.settle(key, attempt.frees === true || attempt.deleted);
  return { outcome: 'refused', by: version };
}

async function outcomeOfSwap(core: Core, result: AcceptResult): Promise<AttemptOutcome> {
  const { verdict, quorum } = result;
  if (verdict === 'enough') return written;
  await checkNotLate(core, quorum.failures);
  if (quorum.isFull) throw quorumFailure('update', quorum.failures);
  return withoutMajority(result);
}

function withoutMajority({ verdict, quorum }: AcceptResult): AttemptOutcome {
  const { isFenced, newestRefusal, answers, failures } = quorum;
  if (verdict === 'refused') {
    if (isFenced || newestRefusal === undefined) throw quorumFailure('write', failures);
    return { outcome: 'refused', by: newestRefusal };
  }
  if (isFenced) return { outcome: 'open', acceptedBy: answers.map(({ device }) => device) };
  const lacksSpace = quorum.fullDevices > 0 && failures.length >= quorum.thresholds.blocking;
  return lacksSpace ? { outcome: 'open', lacksSpace: true } : { outcome: 'open' };
}
