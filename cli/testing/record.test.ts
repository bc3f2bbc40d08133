import { expect, test } from 'vitest';
import { parseRecord, renderRecord, withoutPass } from './record.ts';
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
const recordOf = (changes = {}) =>
  renderRecord(entriesOf(files, { ...outcome, ...changes }, 'abc'), files);

test('a file that failed or did not end is run again, on the engine where it did so', () => {
  expect(recordOf()).toContain('a.test.ts\tpassed\tabc\t1.3\n');
  expect(withoutPass(files, parseRecord(recordOf()))).toEqual(files.slice(1));
});

test('no file passes in a run with a failure outside its tests', () => {
  expect(withoutPass(files, parseRecord(recordOf({ failedOutside: 1 })))).toEqual(files);
});

test('the record of another version counts for nothing, and deleted files leave it', () => {
  expect(parseRecord(recordOf().replace(/version [\d.]+/, 'version 0.1.0')).size).toBe(0);
  expect(renderRecord(parseRecord(recordOf()), files.slice(0, 2))).not.toContain('b.test.ts');
});
