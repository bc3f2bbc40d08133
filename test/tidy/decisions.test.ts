/** Decision records have one shape, what is cited exists, and the pages stay short. */
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { root, trackedFiles } from './sources.ts';

const folder = 'docs/decisions';
const sections = ['Context', 'Decision', 'Alternatives', 'Consequences'];

const files = trackedFiles();
const records = files
  .filter((path) => dirname(path) === folder)
  .map((path) => basename(path))
  .filter((name) => name !== 'README.md')
  .sort();

const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');
const numberOf = (record: string) => Number.parseInt(record, 10);

test('each decision record has a number of its own, in its file name and its title', () => {
  const wrong = records.filter(
    (name) =>
      !/^\d{4}(-[a-z0-9]+)+\.md$/.test(name) ||
      !read(join(folder, name)).startsWith(`# ${numberOf(name)}. `),
  );
  expect(wrong).toEqual([]);
  const numbers = records.map(numberOf);
  expect(numbers).toEqual([...new Set(numbers)]);
});

test('each decision record has the four sections in order, and none is empty', () => {
  for (const name of records) {
    const [, ...parts] = read(join(folder, name)).split(/^## /m);
    const headings = parts.map((part) => part.split('\n', 1)[0]);
    expect.soft(headings, name).toEqual(sections);
    const empty = parts.filter((part) => !part.trim().includes('\n'));
    expect.soft(empty, name).toEqual([]);
  }
});

test('the index has one line for each decision record', () => {
  const lines = read(join(folder, 'README.md')).matchAll(/^\| \[(\d+)\]\((.+?)\) \|/gm);
  const listed = [...lines].map(([, number, name]) => `${name} as ${number}`);
  expect(listed.sort()).toEqual(records.map((name) => `${name} as ${numberOf(name)}`));
});

const texts = files.filter((path) => /\.(tsx?|md|sh|c|proto|ya?ml)$/.test(path));

test('every decision that a comment, a message or a page cites has a record', () => {
  const numbers = new Set(records.map(numberOf));
  // A comment may wrap between the word and its number.
  const citation = /\bdecisions?[\s*/]+(\d+(?:(?:, | and )\d+)*)/gi;
  const wrong = texts.flatMap((path) =>
    [...read(path).matchAll(citation)]
      .flatMap(([, list = '']) => list.split(/\D+/).map(Number))
      .filter((number) => !numbers.has(number))
      .map((number) => `${path}: ${number}`),
  );
  expect(wrong).toEqual([]);
});

test('every page that a comment names exists, from its file or from the root', () => {
  const pages = new Set(files);
  const comment = /^\s*(?:\/\/|\/?\*|#).*/gm;
  const page = /[\w./-]*(?:\bdocs\/[\w/-]+|\/DESIGN)\.md\b/g;
  const wrong = texts
    .filter((path) => !path.endsWith('.md'))
    .flatMap((path) =>
      [...(read(path).match(comment) ?? []).join('\n').matchAll(page)]
        .filter(([name]) => !pages.has(name) && !pages.has(join(dirname(path), name)))
        .map(([name]) => `${path}: ${name}`),
    );
  expect(wrong).toEqual([]);
});

test('no DESIGN.md has more than 1,500 words, which take ten minutes to read', () => {
  const tooLong = files
    .filter((path) => basename(path) === 'DESIGN.md')
    .filter((path) => read(path).trim().split(/\s+/).length > 1_500);
  expect(tooLong).toEqual([]);
});

test("the user's and the operator's pages together have at most 55,000 words", () => {
  const pages = files.filter((path) => /^docs\/(user|operator)\/.*\.md$/.test(path));
  expect(pages.map(read).join('\n').trim().split(/\s+/).length).toBeLessThanOrEqual(55_000);
});
