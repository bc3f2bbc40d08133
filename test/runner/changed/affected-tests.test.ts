import { expect, test } from 'vitest';
import { runsOf } from '../test-files.ts';
import { findAffectedTests } from './affected-tests.ts';

const tree: Record<string, string> = {
  'common/index.ts': "export * from './clock.ts';\nexport { sum as crc } from './crc.ts';",
  'common/clock.ts': 'export const now = () => 1;\nexport interface Clock {}',
  'common/crc.ts': 'export function sum() {}',
  'common/other.ts': 'export function sum() {}',
  'ring/ring.ts': "import { type Clock, crc } from '#common';\nexport const ring = crc;",
  'ring/ring.test.ts': "import { ring } from './ring.ts';",
  'ring/golden/ring.bin': '',
  'wire/client.ts': "import { now } from '#common';\nimport type { Ring } from '#ring/ring';",
  'wire/client.test.ts': "import * as client from './client.ts';",
  'wire/child.ts': "import * as common from '#common';",
  'wire/child.test.ts': "fork(new URL('./child.ts', import.meta.url));",
  'cli/manual.ts': "export const pages = join(import.meta.dirname, '../docs');",
  'cli/manual.test.ts': "await import('./manual.ts');",
  'cli/scan.test.ts': '// @covers wire',
  'docs/guide.md': '',
  'test/tidy/links.test.ts': '',
  'test/end-to-end/storage.test.ts': '// @covers common ring',
  'test/end-to-end/members.test.ts': '// @covers wire',
  'test/cluster/disks.test.ts': '',
  'quorum/vote.ts': '',
  'test/machines/load.ts': '',
  'test/machines/storm.test.ts': "// @covers quorum\nimport './load.ts';\nimport '#common';",
};
const files = Object.entries(tree)
  .filter(([path]) => path.endsWith('.test.ts'))
  .flatMap(([path, text]) => runsOf(path, text));

/** The names of the selected files. An edit of `undefined` deletes its file. */
function selected(edits: Record<string, string | undefined>): string[] {
  const now = { ...tree, ...edits };
  const { reasons } = findAffectedTests(files, {
    paths: Object.keys(now).filter((path) => now[path] !== undefined),
    changed: Object.keys(edits),
    findText: (path) => now[path],
    findEarlierText: (path) => tree[path],
  });
  return [...reasons.keys()].map((path) => path.replace(/^.*\/|\.test\.ts$/g, '')).sort();
}

const appended = (path: string, text = 'run();') => selected({ [path]: `${tree[path]}\n${text}` });

test('a change selects the users of its file, and not all importers of its module', () => {
  expect(appended('common/crc.ts')).toEqual(['child', 'disks', 'links', 'ring', 'storage']);
  expect(appended('common/clock.ts')).toEqual(['child', 'client', 'disks', 'links', 'storage']);
  expect(appended('ring/ring.ts')).toEqual(['disks', 'links', 'ring', 'storage']);
});

test('a program that is started by its path counts as imported, also once it is deleted', () => {
  const expected = ['child', 'disks', 'links', 'members', 'scan'];
  expect(appended('wire/child.ts')).toEqual(expected);
  expect(selected({ 'wire/child.ts': undefined })).toEqual(expected);
});

test('data selects its module, and a page the code that names its folder', () => {
  expect(appended('ring/golden/ring.bin')).toEqual(['links', 'ring']);
  expect(appended('docs/guide.md')).toEqual(['links', 'manual']);
});

test('comments, types and a new re-export select only the checks of the tree', () => {
  expect(appended('common/crc.ts', '/** More. */ export type More = 1;')).toEqual(['links']);
  expect(appended('common/index.ts', "export { sum } from './other.ts';")).toEqual(['links']);
});

test('the script of CI is no part of the product', () => {
  expect(selected({ '.ci/run': './pileus test' })).toEqual(['links']);
});

test('a redirected re-export and a syntax error are changes', () => {
  const redirected = tree['common/index.ts']?.replace('./crc.ts', './other.ts');
  expect(selected({ 'common/index.ts': redirected })).toContain('ring');
  expect(appended('common/crc.ts', '}')).toContain('ring');
});

test('a long test is selected only by its subject and its helpers', () => {
  expect(appended('quorum/vote.ts')).toContain('storm');
  expect(appended('test/machines/load.ts')).toEqual(['links', 'storm']);
  expect(selected({ 'quorum/vote.test.ts': 'run();' })).toEqual(['links']);
});

test('a test file selects itself, a dependency both tiers, and no change nothing', () => {
  expect(appended('ring/ring.test.ts', '// A comment.')).toEqual(['links', 'ring']);
  expect(selected({ 'package-lock.json': '{}' })).toHaveLength(files.length - 1);
  expect(selected({})).toEqual([]);
});
