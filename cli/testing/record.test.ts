import { expect, test } from 'vitest';
import { type Entry, parseRecord, renderRecord, renderSize, withEntries } from './record.ts';
import { withoutPass } from './record-expiry.ts';
import { entriesOf } from './run-release.ts';
import { runsOf } from './test-files.ts';

const files = [...runsOf('a.test.ts', '// @also postgresql'), ...runsOf('b.test.ts', '')];
const counts = { skipped: [], seconds: 1.25, processorSeconds: 1, detachedSeconds: 0, passed: 2 };
const outcome = {
  files: [
    { ...counts, path: 'a.test.ts', label: 'unit', failed: 0 },
    { ...counts, path: 'a.test.ts', label: 'postgresql', failed: 1 },
  ],
  failedOutside: 0,
  problems: [],
};
const run = { commit: 'abc', size: 'default' };
const [unit, cloud] = ['ring/a.test.ts', 'test/cluster/b.test.ts'];
const texts: Record<string, string> = {
  [unit]: "import { a } from './a.ts';",
  [cloud]: '// @covers ring',
  'ring/a.ts': 'export const a = 1;',
  'proxy/b.ts': 'export const a = 1;',
  'ring/commented.ts': '/** A. */\nexport const a = 0;',
};
const recordOf = (changes = {}) =>
  renderRecord(entriesOf(files, { ...outcome, ...changes }, run), files);
const changeOf =
  (...changed: string[]) =>
  () => ({
    paths: [...Object.keys(texts), ...changed],
    changed,
    findText: (path: string) => texts[path],
    findEarlierText: () => 'export const a = 0;',
  });

test('a file that failed or did not end is run again, on the engine where it did so', () => {
  expect(recordOf()).toContain('a.test.ts\tpassed\tabc\t1.3\tdefault\t1\n');
  expect(withoutPass(files, parseRecord(recordOf()), changeOf())).toEqual(files.slice(1));
});

test('no file passes in a run with a failure outside its tests', () => {
  expect(withoutPass(files, parseRecord(recordOf({ failedOutside: 1 })), changeOf())).toEqual(
    files,
  );
});

test('the record of another version counts for nothing, and deleted files leave it', () => {
  expect(parseRecord(recordOf().replace(/version [\d.]+/, 'version 0.1.0')).size).toBe(0);
  expect(renderRecord(parseRecord(recordOf()), files.slice(0, 2))).not.toContain('b.test.ts');
});

test.each([
  ['ring/a.ts', [unit, cloud]],
  ['proxy/b.ts', [cloud]],
  ['Dockerfile', [cloud]],
  ['package-lock.json', [unit, cloud]],
  ['ring/commented.ts', []],
  ['test/record.tsv', []],
])('a change of %s expires the passes of %j', (path, expired) => {
  const both = [unit, cloud].flatMap((one) => runsOf(one, ''));
  const pass: Entry = { ...run, result: 'passed', seconds: 1, attempts: 1 };
  const record = new Map(both.map((one) => [one.path, pass]));
  expect(withoutPass(both, record, changeOf(path)).map((one) => one.path)).toEqual(expired);
});

test('a pass on a commit that the clone lacks does not count', () => {
  expect(withoutPass(files, parseRecord(recordOf()), () => undefined)).toEqual(files);
});

test('an entry counts all failed runs before it, and no pass', () => {
  const attempts = (record: Map<string, Entry>) =>
    [...record.values()].map((entry) => entry.attempts);
  const failed = parseRecord(recordOf({ failedOutside: 1 }));
  const third = withEntries(withEntries(failed, failed), parseRecord(recordOf()));
  expect(attempts(parseRecord(renderRecord(third, files)))).toEqual([3, 3, 3]);
  expect(attempts(withEntries(third, failed))).toEqual([3, 4, 4]);
  const passed = parseRecord(recordOf());
  expect(attempts(withEntries(third, passed))[0]).toBe(3);
  expect(attempts(withEntries(withEntries(third, failed), passed))[0]).toBe(4);
});

test('the size names the variables of the run, and no path', () => {
  expect(renderSize(false, { HOME: '/home/a', PILEUS_TEST_PATH: '/opt' })).toBe('default');
  const fewRounds = { PILEUS_PASSWORD: 'secret', PILEUS_FILL_ROUNDS: '1' };
  expect(renderSize(false, fewRounds)).toBe('PILEUS_FILL_ROUNDS=1');
  expect(renderSize(true, { PILEUS_TEST_MIB: '64', PILEUS_TEST_IMAGE: '/opt/a' })).toBe(
    '--thorough PILEUS_TEST_IMAGE PILEUS_TEST_MIB=64',
  );
});
