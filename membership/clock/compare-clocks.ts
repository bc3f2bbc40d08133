/**
 * Decides the cluster's time from the members' clocks. The first rule that applies gives the time:
 *
 *  1. The system clocks of a quorum agree, and at least one of them did not jump to that time.
 *  2. The timelines agree on most of the members that have a timeline. A timeline runs on from the
 *     last confirmed time.
 *  3. No member has a timeline, as after a power failure, and the clocks of a quorum agree.
 */
import type { AgreedTime, ClockReading } from './timekeeper.ts';

/** A reading, carried forward to the moment of the comparison. */
export interface MemberClock extends ClockReading {
  readonly name: string;
}

export interface Comparison {
  readonly own: MemberClock;
  readonly others: readonly MemberClock[];
  readonly toleranceUs: number;
  /** All members have answered, or have had the time to answer. */
  readonly hasWaited: boolean;
  isQuorum(names: readonly string[]): boolean;
}

export interface ClockVerdict extends AgreedTime {
  /** The system clocks of a quorum show the agreed time. */
  readonly hasQuorum: boolean;
}

interface Agreement {
  readonly timeUs: number;
  readonly members: readonly MemberClock[];
}

/** Undefined while too few members have answered. */
export function compareClocks(comparison: Comparison): ClockVerdict | undefined {
  const { own, others, toleranceUs, hasWaited } = comparison;
  const all = [own, ...others];
  if (!canDecide(comparison, all)) return undefined;
  const walls = agreeingClocks(comparison);
  const confirmations = Math.max(...all.map((one) => one.confirmations));
  const showing = (timeUs: number) =>
    all.filter(({ wallUs }) => Math.abs(wallUs - timeUs) <= toleranceUs);
  const verdict = (timeUs: number, isConfirmed: boolean): ClockVerdict => {
    const hasQuorum = comparison.isQuorum(namesOf(showing(timeUs)));
    return { timeUs, isConfirmed, confirmations, hasQuorum };
  };
  const exact = all.filter(({ exactUs }) => exactUs !== null);
  // NTP vouches for a clock after a reboot, unless it contradicts members that kept running.
  const isWitness = ({ history, isSynchronized }: MemberClock) =>
    history === 'steady' && (!isSynchronized || exact.length === 0);
  if (walls?.members.some(isWitness)) return verdict(walls.timeUs, true);
  if (!hasWaited) return undefined;

  const newest = Math.max(...exact.map((one) => one.confirmations));
  const current = exact.filter((one) => one.confirmations === newest);
  const lines = findAgreement(current, ({ exactUs }) => exactUs ?? 0, toleranceUs);
  if (lines !== undefined) {
    // Taking each other's timelines again and again would add up the errors of measurement.
    const timeUs = lines.members.includes(own) ? (own.exactUs ?? 0) : lines.timeUs;
    const right = showing(timeUs);
    const isContested = all.some((one) => one.history === 'steady' && !right.includes(one));
    const isSupported = isContested ? comparison.isQuorum(namesOf(right)) : right.length > 0;
    // Machines that were paused together have lost time, and NTP has corrected their system clocks.
    const usesSystemClock =
      walls?.members.length === all.length && all.every((one) => one.isSynchronized);
    const isOutvoted = walls?.members.every((one) => !right.includes(one)) === true;
    if (isOutvoted) return { ...verdict(timeUs, false), usesSystemClock };
    return verdict(timeUs, isSupported);
  }

  const afterGap = walls?.members.filter(({ history }) => history === 'gap') ?? [];
  if (walls !== undefined && exact.length === 0 && afterGap.length > 1)
    return verdict(walls.timeUs, true);
  const usesSystemClock = own.exactUs === null;
  return { timeUs: undefined, isConfirmed: false, usesSystemClock, hasQuorum: false };
}

/** The system clocks that agree, if they are most of those that answer and can decide. */
export function agreeingClocks(comparison: Comparison): Agreement | undefined {
  const { own, others, toleranceUs } = comparison;
  const found = findAgreement([own, ...others], ({ wallUs }) => wallUs, toleranceUs);
  return found !== undefined && canDecide(comparison, found.members) ? found : undefined;
}

const namesOf = (members: readonly MemberClock[]): string[] => members.map(({ name }) => name);

function canDecide({ isQuorum }: Comparison, members: readonly MemberClock[]): boolean {
  return isQuorum(namesOf(members));
}

/**
 * If more than half of the clocks agree, the median is among them. Of two times, the earlier is
 * safer.
 */
function findAgreement(
  all: readonly MemberClock[],
  timeOf: (member: MemberClock) => number,
  toleranceUs: number,
): Agreement | undefined {
  const timeUs = all.map(timeOf).sort((one, other) => one - other)[(all.length - 1) >> 1];
  if (timeUs === undefined) return undefined;
  const members = all.filter((member) => Math.abs(timeOf(member) - timeUs) <= toleranceUs);
  return 2 * members.length > all.length ? { timeUs, members } : undefined;
}
