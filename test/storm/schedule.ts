/** Plans the rounds of a storm from its seed. A round has one or two faults, and ends healthy. */
import { type Random, seededRandom } from '#common';
import type { FaultKind } from '../../cli/testbed/fault-kinds.ts';

export interface PlannedFault {
  readonly kind: FaultKind;
  /** Members are numbered from the round's target, which is 0. */
  readonly slot: number;
  /** The other end of a link. */
  readonly peerSlot: number;
  readonly afterSeconds: number;
  readonly seconds: number;
  /** Of a wrong clock. */
  readonly days: number;
  /** A coin: which way a link fails or a boot's clock is wrong, or whether a snapshot is new. */
  readonly isReversed: boolean;
}

export interface PlannedRound {
  /** The member that has this role when the round begins, or the member at this index. */
  readonly target: 'controller' | 'address' | number;
  readonly faults: readonly PlannedFault[];
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly members: number;
  readonly kinds: readonly FaultKind[];
}

/** Longer than the objects and locks of the clients last, which is a day. */
const clockDaysMin = 2;

export function* planRounds(options: ScheduleOptions): Generator<PlannedRound, never> {
  const { members, kinds } = options;
  const random = seededRandom(options.seed);
  // Every kind comes once before any comes again.
  const deck: FaultKind[] = [];
  const peek = (): FaultKind => {
    for (;;) {
      const [next] = deck;
      if (next !== undefined) return next;
      for (const kind of kinds) deck.splice(random.below(deck.length + 1), 0, kind);
    }
  };
  const draw = (slot: number, afterSeconds: number): PlannedFault => {
    const kind = peek();
    deck.shift();
    return {
      kind,
      slot,
      peerSlot: (slot + 1 + random.below(members - 1)) % members,
      afterSeconds,
      seconds: secondsOf(kind, random),
      days: clockDaysMin + random.below(29),
      isReversed: random.below(2) === 0,
    };
  };
  for (;;) {
    const target = (['controller', 'address'] as const)[random.below(3)] ?? random.below(members);
    const first = draw(0, 0);
    if (random.below(2) === 0 || !canOverlap(first.kind, peek(), members)) {
      yield { target, faults: [first] };
      continue;
    }
    // At the same moment, or after the cluster has had the time to react to the first.
    const afterSeconds = random.below(2) * Math.min(first.seconds - 2, 6 + random.below(10));
    const second = draw(1 + random.below(members - 1), afterSeconds);
    const isSameLink = second.slot === first.peerSlot && second.peerSlot === first.slot;
    const peerSlot = isSameLink ? (second.slot % (members - 1)) + 1 : second.peerSlot;
    yield { target, faults: [first, { ...second, peerSlot }] };
  }
}

/**
 * A fault takes at most one member out of the connected majority. Two rollbacks at once can erase
 * both copies of an acknowledged write, which three replicas do not survive.
 */
function canOverlap(first: FaultKind, second: FaultKind, members: number): boolean {
  const lost = [first, second].filter((kind) => kind !== 'delay-clients').length;
  return 2 * (members - lost) > members && (first !== 'rollback' || second !== 'rollback');
}

function secondsOf(kind: FaultKind, random: Random): number {
  const isLong = (kind === 'delay' || kind === 'delay-clients') && random.below(3) === 0;
  return isLong ? 120 + random.below(30) : 8 + random.below(33);
}
