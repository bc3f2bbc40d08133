import { expect, test } from 'vitest';
import { compareUtf8, seededRandom } from '#common';
import { MemorySource } from '../testing/memory-source.ts';
import type { ImportSource, SourceRange } from './import-service.ts';
import { keyOf, listedPages, sourcePages, walkedPages } from './source-pages.ts';

const keys = 'a a-1 a-2 a-b/ a-b/c a-b/d a.c a/ a/b a/b-c/d a/b/c a/b/d a0 b/a b/c-d b/c/d c'.split(
  ' ',
);
const byFolder = (key: string) => key.replaceAll('/', '\x01');

const skipsEntries = ({ prefix, marker }: SourceRange) =>
  [...marker.matchAll(/\//g)].some(
    ({ index }) =>
      index >= prefix.length && keys.some((key) => key.startsWith(`${marker.slice(0, index)}-`)),
  );

/** Which keys each kind of store omits from a listing. */
const faults: Record<string, (name: string, range: SourceRange) => boolean> = {
  'ends after the entries between a and a marker in a/': (_, range) => skipsEntries(range),
  'omits folders after those entries, but not later keys': (name, range) =>
    skipsEntries(range) && name.includes('/', range.prefix.length),
  'ends at a folder of expired objects': (name, { prefix, delimiter, marker }) =>
    delimiter !== '/' && 'a.d/'.startsWith(prefix) && marker < 'a.d/' && name > 'a.d/',
  'has a/ behind it at the marker a-b': (name, { marker }) =>
    !marker.includes('/') && byFolder(name) < byFolder(marker),
  'skips a/ at the marker a': (name, { marker }) => name.startsWith(`${marker}/`),
  "omits the marker's own folder": (name, { prefix, delimiter, marker }) => {
    const end = marker.indexOf('/', prefix.length);
    return delimiter === '/' && end >= 0 && name.startsWith(marker.slice(0, end + 1));
  },
};

async function all(list: typeof sourcePages, source: ImportSource, range: SourceRange) {
  const found: string[] = [];
  for await (const page of list(source, range)) found.push(...page.map(keyOf));
  return found;
}

test.each(Object.entries(faults))('a source that %s is listed completely', async (_, hides) => {
  const [honest, source] = [new MemorySource('off'), new MemorySource('off')];
  for (const key of keys) for (const one of [honest, source]) one.put(key, key);
  source.hides = hides;
  const random = seededRandom(1);
  const start = () => keys[random.below(keys.length)]?.slice(0, random.below(7)) ?? '';
  let wrongAtSource = 0;
  for (let n = 0; n < 300; n++) {
    const [prefix, delimiter] = [n % 2 ? '' : start(), ['', '/', '-'][n % 3] ?? ''];
    const range = { prefix, delimiter, marker: start(), versions: false, limit: 3 };
    const wanted = await all(listedPages, honest, range);
    if ((await all(listedPages, source, range)).length < wanted.length) wrongAtSource += 1;
    const onMisplaced = (key: string) => expect.unreachable(`${key} in ${JSON.stringify(range)}`);
    await all(sourcePages, honest, { ...range, onMisplaced });
    const found = await all(sourcePages, source, range);
    expect(found, JSON.stringify(range)).toEqual(wanted.toSorted(compareUtf8));
    if (delimiter === '') expect(await all(walkedPages, source, range)).toEqual(wanted);
  }
  expect(wrongAtSource).toBeGreaterThan(0);
});

test.each(['0', '/b', 'b/'])('the delimiter %s can span the end of a folder', async (delimiter) => {
  const source = new MemorySource('off');
  for (const key of [...keys, 'a0x']) source.put(key, key);
  const entryOf = (key: string) =>
    key.includes(delimiter) ? key.slice(0, key.indexOf(delimiter) + delimiter.length) : key;
  const wanted = [...keys, 'a0x']
    .filter((key) => key > 'a/')
    .sort()
    .map(entryOf);
  const range = { prefix: '', delimiter, marker: 'a/', versions: false, limit: 3 };
  expect(await all(sourcePages, source, range)).toEqual([...new Set(wanted)]);
});

test('the end of a listing costs one request for each segment of its last key, and one more', async () => {
  const source = new MemorySource('off');
  for (let n = 100; n < 200; n++) source.put(`${n}/b/c`, '');
  let requests = 0;
  source.before = () => requests++;
  await all(sourcePages, source, {
    prefix: '',
    delimiter: '',
    marker: '',
    versions: false,
    limit: 3,
  });
  expect(requests).toBe(1 + 3 + 1);
});

test.each([
  [true, ['a-b/c']],
  [false, []],
])('a page that ends in a/ and lacks a-b/ (%s) names %j', async (lacks, expected) => {
  const source = new MemorySource('off');
  for (const key of ['a-b/c', 'a/1', 'a/2', 'a/3', 'a/4']) source.put(key, key);
  source.hides = (name, { prefix }) => lacks && prefix === '' && name === 'a-b/c';
  const misplaced: string[] = [];
  const range = { prefix: '', delimiter: '', marker: '', versions: false, limit: 3 };
  await all(sourcePages, source, { ...range, onMisplaced: (key) => void misplaced.push(key) });
  expect(misplaced).toEqual(expected);
});
