/** The survivors and the score of a mutation run. */
import type { Verdict } from './file-trials.ts';
import type { Mutant } from './mutants.ts';

/** By path, and then by the mutant's name: why no test can tell it from the original. */
export type Equivalents = Readonly<Record<string, Readonly<Record<string, string>>>>;

export interface Judged extends Mutant {
  readonly subject: string;
  readonly verdict: Verdict;
}

export const equivalentList = 'test/runner/mutation/equivalent-mutants.yaml';

export const isEquivalent = ({ path, name }: Mutant, equivalents: Equivalents): boolean =>
  equivalents[path]?.[name] !== undefined;

/** `all` has every mutant of the files that the run has read, and `exists` knows the others. */
export function findStale(
  equivalents: Equivalents,
  { all, exists }: { readonly all: readonly Mutant[]; exists(path: string): boolean },
): string[] {
  const byPath = Map.groupBy(all, ({ path }) => path);
  return Object.entries(equivalents).flatMap(([path, reasons]) => {
    const names = byPath.get(path)?.map(({ name }) => name);
    const isStale = (name: string) => (names === undefined ? !exists(path) : !names.includes(name));
    return Object.keys(reasons)
      .filter(isStale)
      .map((name) => `${path}: no such mutant: ${name}`);
  });
}

/** A run passes if `problems` is empty. */
export function renderMutation(
  judged: readonly Judged[],
  { equivalents, stale }: { readonly equivalents: Equivalents; readonly stale: readonly string[] },
): {
  readonly problems: readonly string[];
  readonly stalled: readonly string[];
  readonly table: string;
} {
  const isKilled = ({ verdict }: Judged) => verdict === 'killed';
  const isListed = (mutant: Judged) => isEquivalent(mutant, equivalents);
  const isStalled = ({ verdict }: Judged) => verdict === 'stalled';
  const describe = (one: Judged) =>
    `${one.verdict.padEnd(9)} ${one.path}:${one.firstLine}  ${one.name}`;
  const survivors = judged.filter(
    (mutant) => !isKilled(mutant) && !isStalled(mutant) && !isListed(mutant),
  );
  const refuted = judged.filter((mutant) => isKilled(mutant) && isListed(mutant));
  const problems = [
    ...survivors.map(describe),
    ...[...stale, ...refuted.map(({ path, name }) => `${path}: a test kills it: ${name}`)].map(
      (entry) => `stale entry in ${equivalentList}: ${entry}`,
    ),
  ];
  const rowOf = ([subject, own]: readonly [string, readonly Judged[]]) => {
    const killed = own.filter(isKilled).length;
    const surviving = own.filter((mutant) => survivors.includes(mutant)).length;
    const files = new Set(own.map(({ path }) => path)).size;
    const share = `${(Math.floor((1000 * killed) / own.length) / 10).toFixed(1)} %`;
    const stalled = own.filter(isStalled).length;
    const equivalent = own.length - killed - stalled - surviving;
    return [subject, files, own.length, killed, stalled, equivalent, surviving, share];
  };
  const rows = [
    ['subject', 'files', 'mutants', 'killed', 'stalled', 'equivalent', 'surviving', 'killed/all'],
    ...[...Map.groupBy(judged, ({ subject }) => subject), ['all', judged] as const].map(rowOf),
  ];
  const lineOf = ([subject, ...cells]: readonly (string | number)[]) =>
    String(subject).padEnd(10) + cells.map((cell) => String(cell).padStart(11)).join('');
  return {
    problems,
    stalled: judged.filter(isStalled).map(describe),
    table: judged.length === 0 ? 'No mutants' : rows.map(lineOf).join('\n'),
  };
}
