/** The rules for tests of the house style that a program can check. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { testCommand } from '../../cli/commands/test.ts';
import { moduleOf } from '../runner/changed/affected-tests.ts';
import { longest } from '../runner/file-order.ts';
import { kinds } from '../runner/kinds.ts';
import { select } from '../runner/selection.ts';
import { declared, listTestFiles } from '../runner/test-files.ts';
import { root, type Source, sources, trackedFiles } from './sources.ts';

const files = listTestFiles();
const inTiers = new Set(files.filter(({ tier }) => tier !== 'on-request').map(({ path }) => path));
const testCode = sources().filter(
  ({ path, isTest, module }) =>
    (isTest || module === 'test') &&
    !path.includes('/bench/') &&
    !/^test\/(tidy|runner)\//.test(path),
);
const tierTests = testCode.filter(({ path }) => inTiers.has(path));
const outsideSimulator = testCode.filter(({ path }) => !path.startsWith('test/sim/'));

const matching = (among: readonly Source[], pattern: RegExp): string[] =>
  among.filter(({ text }) => pattern.test(text)).map(({ path }) => path);

test('tests wait with `until`', () => {
  expect(matching(testCode, /expect\s*\.poll\(|\bvi\.wait(For|Until)\b/)).toEqual([]);
  expect(
    matching(testCode, /\b(function|const) (until|eventually|waitFor)(<\w+>)?( = (async )?)?\(/),
  ).toEqual(['common/testing/until.ts']);
});

test('tests use their own HTTP client, not the global `fetch`', () => {
  const others = testCode.filter(
    ({ text }) => !/\bfetch\b[^;]* from '[^']*\/http(\.ts)?'/.test(text),
  );
  expect(matching(others, /(?<![.\w]|async )fetch\(/)).toEqual([]);
});

test('no test of a tier measures time or load', () => {
  const meters = /\bperformance\.now\(|\bhrtime\b|\b(cpu|threadCpu)Usage\(|\bloadavg\(/;
  expect(matching(tierTests, meters)).toEqual([]);
});

test('no test of a tier uses a random number without a seed', () =>
  expect(matching(tierTests, /\bMath\.random\(/)).toEqual([]));

test('no test is retried, or skipped except for the processor architecture', () =>
  expect(
    matching(testCode, /\.(skipIf|runIf)\((?!process\.arch)|\b(context|ctx)\.skip\(|\bretry: \d/),
  ).toEqual([]));

test('no assertion accepts any error', () =>
  // The removed host's connections may end at any step of TLS, NBD or HTTP.
  expect(matching(outsideSimulator, /(?<!\.not)\.toThrow\w*\(\)/)).toEqual([
    'test/conformance/taken-over-host.test.ts',
  ]));

test('a test of the first tier matches a failure by `withCode`, unless it throws the error itself', () => {
  const first = new Set(files.filter(({ tier }) => tier === 'first').map(({ path }) => path));
  const wordings = outsideSimulator
    .filter(({ path }) => first.has(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/(?<!\.not)\.toThrow\w*\(\s*('[^']*'|["`/].*)/g)]
        .filter(([, words]) => !text.includes(`Error(${words})`))
        .map(([, words]) => `${path}: ${words}`),
    );
  expect(wordings).toEqual([]);
});

test('a file that runs on every database engine says so', () => {
  const wrong = tierTests.filter(
    ({ text }) =>
      /\bengines\b[^;]* from '[^']*\/engines\.ts'/.test(text) !==
      declared('also', text).includes('postgresql'),
  );
  expect(wrong.map(({ path }) => path)).toEqual([]);
});

test('`@covers` names folders, and each module of the product has an end-to-end test', () => {
  const named = (among: readonly Source[]) => among.flatMap(({ text }) => declared('covers', text));
  const paths = trackedFiles().map((path) => `/${path}/`);
  const exists = (folder: string) => paths.some((path) => path.includes(`/${folder}/`));
  expect(named(testCode).filter((folder) => !exists(folder))).toEqual([]);
  const covered = named(tierTests.filter(({ path }) => path.startsWith('test/end-to-end/')));
  const modules = new Set(testCode.map(({ module }) => module));
  const others = [...modules].filter((module) => !covered.includes(module));
  expect(others.sort()).toEqual(['bench', 'test']);
});

test('a test outside the tiers names its subject with `@covers`', () => {
  const long = testCode.filter(({ path }) => path.endsWith('.test.ts') && !inTiers.has(path));
  const silent = long.filter(({ text }) => declared('covers', text).length === 0);
  expect(silent.map(({ path }) => path)).toEqual([]);
});

test('every module has tests in the first tier', () => {
  const tested = files.filter(({ tier }) => tier === 'first').map(({ path }) => moduleOf(path));
  const modules = new Set(
    sources()
      .filter(({ module }) => module !== 'test')
      .map(({ path }) => moduleOf(path)),
  );
  // These are tested in a browser, and by installing what they build.
  expect([...modules].filter((one) => !tested.includes(one))).toEqual(['dashboard', 'tools']);
});

test('the files that start first exist', () =>
  expect(longest.filter((path) => !inTiers.has(path))).toEqual([]));

test('the help names every kind', () =>
  expect(testCommand().options.find(({ long }) => long === '--kind')?.description).toContain(
    kinds.join(', '),
  ));

test('every `pileus test` command in a page or a comment selects a file', () => {
  const wrong: string[] = [];
  for (const path of trackedFiles().filter((name) => /\.(md|ts)$/.test(name))) {
    if (path.startsWith('test/runner/')) continue;
    const text = fs.readFileSync(join(root, path), 'utf8');
    for (const [command, args = ''] of text.matchAll(/\.\/pileus test((?: [\w./-]+)+)/g)) {
      const parser = testCommand().exitOverride();
      // Placeholders are in capitals.
      const words = args
        .trim()
        .split(' ')
        .map((word) => (word === 'SEED' || word === 'N' ? '1' : word));
      const { operands, unknown } = parser.parseOptions(words);
      const filters = operands.filter((word) => !/^[A-Z]+$/.test(word));
      try {
        expect(unknown).toEqual([]);
        select(files, { ...parser.opts(), filters }, () => true);
      } catch (error) {
        wrong.push(`${path}: ${command}: ${error}`);
      }
    }
  }
  expect(wrong).toEqual([]);
});
