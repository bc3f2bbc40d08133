/** The parts of `pileus test --mutate`, on a small source and its test in a temporary folder. */
// @covers test/runner/mutation
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { FileTrials } from '../../runner/mutation/file-trials.ts';
import { KnownVerdicts } from '../../runner/mutation/known-verdicts.ts';
import { mutate } from '../../runner/mutation/mutants.ts';
import { findStale, renderMutation } from '../../runner/mutation/mutation-report.ts';
import { TrialProcess } from '../../runner/mutation/trial-process.ts';

const source = `
export function isAdult(age: number, isKnown: boolean): boolean {
  if (!isKnown || age < 18) return false;
  return true;
}
export function countDown(from: number): number {
  let steps = 0;
  for (;;) if (from - ++steps === 0) return steps;
}
export const whenReady = (isReady: boolean) => new Promise((resolve) => void (isReady ? resolve(1) : 0));
export function sum(numbers: number[]): number {
  let total = 0;
  for (const number of numbers) total += number;
  return total;
}
export async function untested(step: () => Promise<void>) {
  await step();
}`;

const tests = `
import { beforeEach, describe, expect, test } from 'vitest';
import { countDown, isAdult, sum, whenReady } from './source.ts';
let numbers: number[] = [];
let isWarm = false;
test.each([[17, false], [30, true]])('age', (age, is) => expect(isAdult(age, true)).toBe(is));
test('loop', () => expect(countDown(3)).toBe(3));
test('wait', async () => { isWarm = true; await whenReady(true); });
describe('after the others', () => {
  beforeEach(() => { numbers = [1, 2]; });
  test('sum', () => expect([isWarm, sum(numbers)]).toEqual([true, 3]));
});`;

function trialsOf(testText: string) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-mutation-'));
  const [path, file] = [join(folder, 'source.ts'), join(folder, 'source.test.ts')];
  fs.writeFileSync(path, source);
  fs.writeFileSync(file, testText);
  const { mutants, code } = mutate('source.ts', source, 0);
  const process = new TrialProcess(new Map([[path, code]]));
  onTestFinished(async () => {
    await process.close();
    fs.rmSync(folder, { recursive: true });
  });
  const effort = { mutantMsMax: Infinity, testMsMax: Infinity };
  return { path, mutants, trials: new FileTrials(process, file, effort) };
}

test('a mutant is killed by a failure but not by a timeout, and the source is unchanged', async () => {
  const { path, mutants, trials } = trialsOf(tests);
  await trials.trace();
  const verdicts: Record<string, string> = {};
  for (const { id, name } of mutants) verdicts[name] = await trials.judge(id);
  expect(verdicts).toEqual({
    'isAdult: !isKnown -> false': 'unreached',
    'isAdult: age < 18 -> <=': 'unreached',
    'isAdult: age < 18 -> false': 'killed',
    'isAdult: !isKnown || age < 18 -> true': 'killed',
    'countDown: from - ++steps === 0 -> true': 'killed',
    'countDown: from - ++steps === 0 -> false': 'stalled',
    'whenReady: isReady -> true': 'unreached',
    'whenReady: isReady -> false': 'stalled',
    'sum: for (const number of numbers) -> once': 'killed',
    'untested: await step() -> removed': 'unreached',
  });
  expect(fs.readFileSync(path, 'utf8')).toBe(source);
});

test('a test that passes only after earlier ones kills nothing by failing alone', async () => {
  const { mutants, trials } = trialsOf(tests.replace('[1, 2]', '[3, 0]'));
  await trials.trace();
  expect(await trials.judge(mutants.find(({ name }) => name.endsWith('once'))?.id ?? 0)).toBe(
    'survived',
  );
});

test('a test that fails once by chance kills nothing', async () => {
  const { mutants, trials } = trialsOf(`
import { expect, test } from 'vitest';
import { sum } from './source.ts';
globalThis.runs = (globalThis.runs ?? 0) + 1;
test('sum', () => expect([sum([3, 0]), globalThis.runs === 2]).toEqual([3, false]));`);
  await trials.trace();
  const once = mutants.find(({ name }) => name.endsWith('once'));
  expect(await trials.judge(once?.id ?? 0)).toBe('survived');
});

test('a process that is killed once, as for lack of memory, kills nothing', async () => {
  const { mutants, trials } = trialsOf(`
import * as fs from 'node:fs';
import { test } from 'vitest';
import { sum } from './source.ts';
const runs = new URL('runs', import.meta.url);
fs.appendFileSync(runs, '.');
if (fs.statSync(runs).size === 2) process.kill(process.pid, 'SIGKILL');
test('sum', () => sum([3, 0]));`);
  await trials.trace();
  const once = mutants.find(({ name }) => name.endsWith('once'));
  expect(await trials.judge(once?.id ?? 0)).toBe('survived');
});

test('a verdict holds until the test code that its test file imports changes', () => {
  const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'pileus-mutation-')));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  const write = (name: string, text: string) => fs.writeFileSync(join(root, name), text);
  write('a.ts', source);
  write('a.test.ts', "import { check } from './a.contract.ts';");
  write('a.contract.ts', "import { limit } from './other.ts';");
  write('other.ts', '');
  const mutant = { id: 0, path: 'a.ts', firstLine: 1, lastLine: 1, name: 'any' };
  const known = new KnownVerdicts(root);
  known.set(mutant, 'a.test.ts', 'killed');
  known.save();
  const verdicts = ['other.ts', 'a.contract.ts'].map((name) => {
    write(name, '// Changed');
    return new KnownVerdicts(root).find(mutant, 'a.test.ts');
  });
  expect(verdicts).toEqual(['killed', undefined]);
});

test('a test that fails without a mutant ends the run', async () => {
  const { trials } = trialsOf(tests.replace('toBe(3)', 'toBe(4)'));
  await expect(trials.trace()).rejects.toThrow(withCode('fails-unmutated', 'loop'));
});

test('names outlast other edits, and an entry without a surviving mutant is stale', () => {
  const namesOf = (text: string) => mutate('a.ts', text, 0).mutants.map(({ name }) => name);
  const edited = `const other = (a: number) => a === 1;\n${source.replace('age < 18', 'age <\n18')}`;
  expect(namesOf(edited).slice(2)).toEqual(namesOf(source));

  const all = mutate('a.ts', source, 0).mutants.slice(0, 4);
  const [first = '', second = '', third] = all.map(({ name }) => name);
  const equivalents = {
    'a.ts': { [first]: 'Why', [second]: 'Why', old: 'Why' },
    'gone.ts': { any: 'Why' },
    'unread.ts': { any: 'Why' },
  };
  const stale = findStale(equivalents, { all, exists: (path) => path !== 'gone.ts' });
  const judged = all.map(
    (mutant, at) =>
      ({ ...mutant, subject: 'locks', verdict: at % 2 === 0 ? 'survived' : 'killed' }) as const,
  );
  const { problems, table } = renderMutation(judged, { equivalents, stale });
  expect(problems.map((line) => line.replace(/.*yaml: /, ''))).toEqual([
    `survived  a.ts:3  ${third}`,
    'a.ts: no such mutant: old',
    'gone.ts: no such mutant: any',
    `a.ts: a test kills it: ${second}`,
  ]);
  expect(table).toMatch(/^locks +1 +4 +2 +0 +1 +1 +50\.0 %$/m);
});
