/** Every version in the table of docs/formats/README.md has a golden file, and a test of it. */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

const root = join(import.meta.dirname, '../..');
const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');

const golden: Record<string, Record<string, string>> = parse(
  read('test/formats/golden-files.yaml'),
);
const rows = [
  ...read('docs/formats/README.md').matchAll(/^\| \[.+?\]\(([\w-]+)\.md\) \| (.+?) \|/gm),
].map(([, page = '', versions = '']) => ({ page, versions }));

/** The cell is `1, 2` or `1 to 4`. */
function versionsIn(cell: string): string[] {
  const [first = 0, last] = cell.split(' to ').map(Number);
  if (last === undefined) return cell.split(', ');
  return Array.from({ length: last - first + 1 }, (_, at) => `${first + at}`);
}

test('every format page has a row in the table, and an entry in golden-files.yaml', () => {
  const pages = fs
    .globSync('*.md', { cwd: join(root, 'docs/formats') })
    .map((name) => basename(name, '.md'))
    .filter((page) => page !== 'README')
    .sort();
  expect(rows.map(({ page }) => page).sort()).toEqual(pages);
  expect(Object.keys(golden).sort()).toEqual(pages);
});

test.each(rows)('$page has a golden test of the versions $versions', ({ page, versions }) => {
  const { test: path = '', ...files } = golden[page] ?? {};
  expect(Object.keys(files)).toEqual(versionsIn(versions));
  const source = read(path);
  expect(source, `${path} belongs to the first tier`).not.toMatch(/^\/\/ @needs/m);
  for (const file of Object.values(files)) {
    expect(fs.existsSync(join(root, file)), file).toBe(true);
    // Tests compose the names, so only the part before the version can be searched for.
    const stem = basename(file).replace(/(-v?\d.*|-\w+\.ring\.gz)$/, '');
    expect(source.includes(stem), `${path} opens ${file}`).toBe(true);
  }
});
