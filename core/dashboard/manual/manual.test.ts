import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { readManual } from './manual.ts';
import { renderMarkdown } from './markdown.ts';

const read = async (path: string) =>
  String((await readManual(new URL(`http://a/manual/${path}`), '')).body);
const render = (text: string) => renderMarkdown(text, (target) => target !== 'gone.ts');

test.each([
  ['# A `b`\n# A `b`', '<h1 id="a-b">A <code>b</code></h1><h1 id="a-b-1">A <code>b</code></h1>'],
  ['a\n**b `*`** *c* 2 * 3', '<p>a\n<strong>b <code>*</code></strong> <em>c</em> 2 * 3</p>'],
  ['[`a[0]`](b.md#c) [d](gone.ts)', '<p><a href="b.md#c"><code>a[0]</code></a> d</p>'],
  ['<b> ![a "b"](c.png)', '<p>&lt;b&gt; <img src="c.png" alt="a &quot;b&quot;"></p>'],
  ['```sh\n# a\n\n- <b>\n```', '<pre tabindex="0"><code># a\n\n- &#60;b&#62;</code></pre>'],
  [
    '2. a\n   - b\n\n3. c\n\nd',
    '<ol start="2"><li><p>a</p><ul><li>b</li></ul></li><li><p>c</p></li></ol><p>d</p>',
  ],
  ['| a |\n|---|\n| `b \\| c` |', '<th>a</th></tr></thead><tbody><tr><td><code>b | c</code></td>'],
  [
    '<script>\na <img src=b>\n</script>',
    '<p>&lt;script&gt;\na &lt;img src=b&gt;\n&lt;/script&gt;</p>',
  ],
  ['http://10.0.0.1 ![<a>](gone.ts)', '<p>http://10.0.0.1 &#60;a&#62;</p>'],
])('renders %j', (text, html) => {
  expect(render(text).replaceAll('>\n', '>')).toContain(html);
});

test('every page of the manual is served, and no Markdown is left in its text', async () => {
  const docs = join(import.meta.dirname, '../../../docs');
  const pages = readdirSync(docs, { recursive: true, encoding: 'utf8' });
  const leftOver = pages
    .filter((name) => name.endsWith('.md'))
    .map(async (name) => {
      const html = await read(`docs/${name}`);
      const text = html.replaceAll(/<code>[^<]*/g, '');
      const at = text.search(/`|\*\*|\]\(|\|---/);
      return at < 0 ? [] : [`${name}: ${text.slice(at, at + 60)}`];
    });
  expect((await Promise.all(leftOver)).flat()).toEqual([]);
});

test('only the manual is served, and links to other files become text', async () => {
  for (const name of ['package.json', 'docs/../package.json', 'data/a.md', 'docs/none.md', 'docs'])
    await expect(read(name)).rejects.toThrow(withCode('no-such-file'));
  const body = await read('docs/ARCHITECTURE.md');
  expect(body).toContain('href="glossary.md"');
  expect(body).not.toContain('DESIGN.md"');
});

test('the side bar has the four parts, and marks the current page', async () => {
  const html = await read('docs/operator/disks.md');
  const parts = [...html.matchAll(/<summary>([^<]+)/g)].map(([, title]) => title);
  expect(parts.slice(0, 4)).toEqual(['Tutorial', 'Concepts', 'Recipes', 'Reference']);
  expect(html).toContain('href="/manual/docs/operator/disks.md" aria-current="page"');
});

test('search puts the recipe first, and each result leads to an existing heading', async () => {
  const main = (await read('search?q=Static+Website')).split('</main>')[0] ?? '';
  const results = [...main.matchAll(/<li><a href="\/manual\/([^"#]+)#([^"]+)"/g)];
  expect(results[0]?.[1]).toMatch(/^docs\/recipes\//);
  for (const [, page = '', anchor] of results) expect(await read(page)).toContain(`id="${anchor}"`);
});

test('a query stays text, and one without results says so', async () => {
  const html = await read(`search?q=${encodeURIComponent('"><img src=nowhere>')}`);
  expect(html).not.toContain('<img src=nowhere');
  expect(html).toContain('No section has all of these words');
});
