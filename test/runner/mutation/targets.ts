/** Which files and lines a run mutates, and which test files it tries on each. */
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { parse } from 'yaml';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { isTestCode } from '../changed/affected-tests.ts';
import { UseGraph } from '../changed/use-graph.ts';
import { changedLines, changedSince, findBase, trackedFiles } from '../repository.ts';
import { matches } from '../selection.ts';
import { listTestFiles, root } from '../test-files.ts';

export interface Target {
  readonly path: string;
  readonly subject: string;
  /** Paths, in the order in which they are tried. */
  readonly tests: readonly string[];
  /** Undefined for the whole file. */
  readonly lines: readonly number[] | undefined;
}

export interface TargetRequest {
  /** Subjects, or filters on the paths of sources. */
  readonly filters: readonly string[];
  readonly changed?: boolean | undefined;
  readonly base?: string | undefined;
}

const GuardGroups = Type.Array(
  Type.Object({
    subject: Type.String(),
    files: Type.Array(Type.String()),
    tests: Type.Array(Type.String()),
  }),
);

const guardList = 'test/runner/mutation/guard-files.yaml';
const nearestTestsMax = 8;
const findText = (path: string) => ifThere(() => fs.readFileSync(join(root, path), 'utf8'));

export function selectTargets({ filters, changed, base }: TargetRequest): Target[] {
  const paths = trackedFiles();
  const sources = paths.filter((path) => /\/.*(?<!\.d)\.ts$/.test(path) && !isTestCode(path));
  const groups = Value.Parse(GuardGroups, parse(findText(guardList) ?? ''));
  const groupOf = (path: string) => groups.find(({ files }) => files.includes(path));
  const isNamed = (path: string, filter: string) =>
    groups.some(({ subject }) => subject === filter)
      ? groupOf(path)?.subject === filter
      : matches(path, filter);
  for (const filter of filters)
    if (!sources.some((path) => isNamed(path, filter))) throw noMatch(filter, groups);

  const since = changed === true ? findBase(base) : undefined;
  const listed = groups.flatMap(({ files }) => files);
  const candidates = since ? changedSince(since).filter((path) => sources.includes(path)) : listed;
  const chosen =
    filters.length === 0
      ? candidates
      : (since ? candidates : [...new Set([...listed, ...sources])]).filter((path) =>
          filters.some((filter) => isNamed(path, filter)),
        );

  // Of equally near tests, the slow ones come last.
  const testPaths = listTestFiles()
    .filter(({ kind, needs }) => kind === 'unit' && needs.length === 0)
    .toSorted((a, b) => Number(a.tier !== 'first') - Number(b.tier !== 'first'))
    .map(({ path }) => path);
  let graph: UseGraph | undefined;
  return chosen.map((path) => {
    const group = groupOf(path);
    const lines = since && changedLines(since, path);
    if (group === undefined) {
      graph ??= new UseGraph(paths, findText);
      const users = graph.affectedBy([path]);
      const tests = nearest(
        path,
        testPaths.filter((test) => users.has(test)),
      );
      return { path, subject: 'other', tests, lines };
    }
    const named = group.tests.map((name) => `${name}.test.ts`);
    const gone = [path, ...named].find((file) => !paths.includes(file));
    if (gone !== undefined) throw notThere(gone);
    const own = testPaths.filter((test) => test === ownTestOf(path) && !named.includes(test));
    return { path, subject: group.subject, tests: [...own, ...named], lines };
  });
}

const ownTestOf = (path: string): string => path.replace(/\.ts$/, '.test.ts');

function nearest(path: string, tests: readonly string[]): string[] {
  const stepsTo = (test: string) => {
    let steps = 1;
    for (let at = dirname(path); at !== '.' && !test.startsWith(`${at}/`); at = dirname(at))
      steps++;
    return basename(test) === basename(ownTestOf(path)) ? 0 : steps;
  };
  return tests.toSorted((a, b) => stepsTo(a) - stepsTo(b)).slice(0, nearestTestsMax);
}

function noMatch(filter: string, groups: readonly { readonly subject: string }[]): Failure {
  const subjects = [...new Set(groups.map(({ subject }) => subject))].join(', ');
  const message = `No source file matches ${filter}. Give whole path segments, or one of: ${subjects}`;
  return new Failure('invalid', 'no-such-source', message);
}

function notThere(path: string): Failure {
  const message = `${guardList} names ${path}, which does not exist. Correct the list`;
  return new Failure('missing', 'no-such-source', message);
}
