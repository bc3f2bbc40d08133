/**
 * A linearizability checker for one register: Wing and Gong's search with Lowe's memoization. Three
 * optimizations keep it short:
 *
 * - A read that matches the state is taken at once, because delaying it cannot help.
 * - Operations with an unknown outcome are tried last, and a state that failed without some of them
 *   is not retried with them.
 * - Of identical operations with an unknown outcome, only the first is tried.
 */

/** The register's value, or undefined if it is empty. */
export type Value = string | undefined;

export interface Operation {
  readonly startMs: number;
  /** Infinity if the outcome is unknown. */
  readonly endMs: number;
  /**
   * The next state, or `impossible` if the response contradicts the state. `isRead` means that the
   * operation changes no state.
   */
  readonly apply: (
    state: Value,
  ) => { readonly next: Value; readonly isRead?: boolean } | 'impossible';
  /** Its outcome is unknown: it may never have happened. */
  readonly mayVanish: boolean;
  readonly told: string;
}

export interface SearchBounds {
  /** False for states from which the final state is unreachable. */
  readonly isOnTheWay?: (state: Value) => boolean;
  /** The search gives up after this many steps, without reporting a violation. */
  readonly stepsMax?: number;
}

/** Undefined if linearizable, `undecided` at the limit, and else the longest valid order. */
export function findViolation(
  history: readonly Operation[],
  first: Value,
  bounds: SearchBounds = {},
): readonly string[] | 'undecided' | undefined {
  return new Search(history, bounds).from(first);
}

/** A bit set of operation indexes. */
type OperationSet = bigint;

interface Reached {
  readonly done: OperationSet;
  readonly state: Value;
  readonly order: readonly string[];
}

class Search {
  private readonly operations: readonly Operation[];
  private readonly bounds: SearchBounds;
  /** The operations that certainly took effect. */
  private readonly certain: OperationSet;
  /** Dead ends: sets of uncertain operations, keyed by the certain ones done and the state. */
  private readonly tried = new Map<string, OperationSet[]>();
  private steps = 0;
  private longest: readonly string[] = [];

  constructor(history: readonly Operation[], bounds: SearchBounds) {
    // The operation that ended first usually took effect first.
    const known = history.filter(({ mayVanish }) => !mayVanish);
    const uncertain = history.filter(({ mayVanish }) => mayVanish);
    this.operations = [
      ...known.sort((a, b) => a.endMs - b.endMs),
      ...uncertain.sort((a, b) => a.startMs - b.startMs),
    ];
    this.certain = (1n << BigInt(known.length)) - 1n;
    this.bounds = bounds;
  }

  from(first: Value): readonly string[] | 'undecided' | undefined {
    const begin = this.withReads({ done: 0n, state: first, order: [] });
    if (this.isComplete(begin) || this.search(begin)) return undefined;
    return this.isOver ? 'undecided' : this.longest;
  }

  private get isOver(): boolean {
    return this.steps >= (this.bounds.stepsMax ?? Number.POSITIVE_INFINITY);
  }

  private isComplete({ done }: Reached): boolean {
    return (done & this.certain) === this.certain;
  }

  /** Marks all successors before it descends, or each would first be tried after the others. */
  private search(from: Reached): boolean {
    if (this.isOver) return false;
    this.steps += 1;
    const next: Reached[] = [];
    const same = new Set<Operation['apply']>();
    for (const { operation, bit } of this.next(from.done)) {
      const { apply, mayVanish, told } = operation;
      if (mayVanish && same.has(apply)) continue;
      if (mayVanish) same.add(apply);
      const outcome = apply(from.state);
      if (outcome === 'impossible' || (mayVanish && outcome.next === from.state)) continue;
      if (this.bounds.isOnTheWay?.(outcome.next) === false) continue;
      const order = [...from.order, told];
      const reached = this.withReads({ done: from.done | bit, state: outcome.next, order });
      if (this.isComplete(reached)) return true;
      if (!this.wasTried(reached)) next.push(reached);
    }
    return next.some((one) => this.search(one));
  }

  /** The candidates: no operation may precede one that ended before it began. */
  private next(
    done: OperationSet,
  ): { readonly operation: Operation; readonly bit: OperationSet }[] {
    const open = this.operations.flatMap((operation, at) => {
      const bit = 1n << BigInt(at);
      return (done & bit) === 0n ? [{ operation, bit }] : [];
    });
    const limitMs = Math.min(...open.map(({ operation }) => operation.endMs));
    return open.filter(({ operation }) => operation.startMs <= limitMs);
  }

  private withReads({ done: before, state, order: told }: Reached): Reached {
    let done = before;
    const order = [...told];
    for (let isMore = true; isMore;) {
      isMore = false;
      for (const { operation, bit } of this.next(done)) {
        const outcome = operation.mayVanish ? 'impossible' : operation.apply(state);
        if (outcome === 'impossible' || outcome.isRead !== true) continue;
        done |= bit;
        order.push(operation.told);
        isMore = true;
      }
    }
    if (order.length > this.longest.length) this.longest = order;
    return { done, state, order };
  }

  private wasTried({ done, state }: Reached): boolean {
    const key = `${done & this.certain} ${state}`;
    const others = done & ~this.certain;
    const tried = this.tried.get(key) ?? [];
    if (tried.some((fewer) => (fewer & ~others) === 0n)) return true;
    this.tried.set(key, [...tried, others]);
    return false;
  }
}
