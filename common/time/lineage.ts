/**
 * How far some durable state has come, for witnesses that must notice when it goes back. Pure.
 *
 * The owner stores each new position before it reports it, so a crash never looks like a rollback.
 * A position is a counter and the random ID of the run that reached it. State that went back
 * continues in a new run, so later progress cannot hide the positions that it lost.
 */

export interface Position {
  readonly run: string;
  readonly count: number;
}

export interface Lineage {
  /** The last position of each run, oldest first. */
  readonly runs: readonly Position[];
  /** Positions with a lower count are too old to judge, or their loss was dealt with. */
  readonly since: number;
}

export const emptyLineage: Lineage = { runs: [], since: 0 };
export const runsMax = 32;
/** More than the positions that one rollback can lose, at one a second. */
const leap = 2 ** 30;
const rememberedMax = 4;

export const headOf = ({ runs }: Lineage): Position | undefined => runs.at(-1);

/** The next position, in the run `run`. That is the current run or a new one. */
export function advance(lineage: Lineage, run: string): Lineage {
  const head = headOf(lineage);
  const earlier = head?.run === run ? lineage.runs.slice(0, -1) : lineage.runs;
  const runs = [...earlier, { run, count: (head?.count ?? 0) + 1 }];
  const dropped = runs.at(-runsMax - 1);
  return { runs: runs.slice(-runsMax), since: dropped ? dropped.count + 1 : lineage.since };
}

/** False if the state once reached `position`, and has lost it. */
export function includes({ runs, since }: Lineage, position: Position): boolean {
  return (
    position.count < since ||
    runs.some(({ run, count }) => run === position.run && count >= position.count)
  );
}

/** Continues after a rollback, beyond whatever any witness remembers of the lost runs. */
export function resumeAfter(lineage: Lineage, lost: Position, run: string): Lineage {
  const count = Math.max(lost.count, headOf(lineage)?.count ?? 0) + leap;
  return { runs: [{ run, count }], since: count };
}

/**
 * Joins what two witnesses remember, highest first. Only the lineage can order positions of
 * different runs, so one position of each run is kept.
 */
export function mergePositions(one: readonly Position[], other: readonly Position[]): Position[] {
  const all = [...one, ...other].sort((a, b) => b.count - a.count || (a.run < b.run ? -1 : 1));
  return all
    .filter(({ run }, at) => all.findIndex((first) => first.run === run) === at)
    .slice(0, rememberedMax);
}
