/** A listing of several pages is the same as short listings that follow one another. */
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { inParallel } from '#common';
import { SwiftClient } from '../../testing/swift-client.ts';

let swift: SwiftClient;
const numbers = Array.from({ length: 1100 }, (_, at) => String(at).padStart(4, '0'));

beforeAll(async () => {
  swift = await SwiftClient.open();
  await swift.put('/many', '', {
    'x-versions-enabled': 'true',
    'x-container-read': '.r:*,.rlistings',
    'x-container-meta-web-listings': 'true',
  });
  const container = await swift.server.objects.containers.open('AUTH_id-demo', 'many');
  // The first page ends with a folder, and among the versions of a name in either direction.
  const names = numbers.flatMap((number, at) => (at % 3 === 0 ? `${number}/` : number));
  await inParallel([...names, ...names], 8, async (name) => {
    const body = Buffer.alloc(0);
    await swift.server.objects.objects.put({ container, name, body, contentType: 'a/b' });
  });
  await swift.put('/many/0000/', '');
  await swift.put('/many/1099', '');
});
afterAll(() => swift.close());

type Entry = Readonly<Record<string, string | undefined>>;

async function list(query: string): Promise<Entry[]> {
  return JSON.parse((await swift.request('GET', `/many?format=json&${query}`)).text);
}

test.each([
  ['', 1100],
  ['delimiter=/', 1100],
  ['delimiter=/&reverse=on', 1100],
  ['path=', 1100],
  ['end_marker=1050', 1050],
  ['versions', 2202],
  ['versions&reverse=on', 2202],
  ['versions&reverse=on&delimiter=/&end_marker=0001', 1829 + 2],
])('?%s', async (query, count) => {
  const expected: Entry[] = [];
  for (let after = ''; ;) {
    const page = await list(`${query}&limit=333${after}`);
    const last = page.at(-1);
    if (last === undefined) break;
    expected.push(...page);
    const version = last.version_id === undefined ? '' : `&version_marker=${last.version_id}`;
    after = `&marker=${last.name ?? last.subdir}${version}`;
  }
  expect(expected.length).toBe(count);
  expect(await list(query)).toEqual(expected);
  for (const limit of [1000, 1001])
    expect(await list(`${query}&limit=${limit}`)).toEqual(expected.slice(0, limit));
});

test('each format has its frame once', async () => {
  const count = async (path: string, pattern: RegExp, as: string | null = 'alice') =>
    (await swift.request('GET', path, { as })).text.match(pattern)?.length;
  expect(await count('/many', /\n/g)).toBe(1100);
  expect(await count('/many?format=xml', /<object>|<\/?container/g)).toBe(1102);
  expect(await count('/many/', /class="item |<\/?html>/g, null)).toBe(1102);
});
