/** Finds the sections of the manual that have all words of a query. */
import type { Part } from './contents.ts';
import { addAnchor, escapeHtml } from './markdown.ts';

interface Section {
  readonly href: string;
  readonly title: string;
  readonly part: string;
  readonly text: string;
  readonly lowerCase: string;
}

const wordsMax = 8;
const resultsMax = 30;
const excerptLength = 220;

/** The pages do not change while the program runs, and anybody may search. */
let sections: readonly Section[] | undefined;

export function renderSearch(
  query: string,
  parts: readonly Part[],
  read: (path: string) => string,
) {
  sections ??= parts.flatMap(({ title: part, groups }) =>
    groups.flatMap(({ pages }) => pages.flatMap(({ path }) => sectionsOf(read(path), path, part))),
  );
  const words = (query.toLowerCase().match(/\S+/g) ?? []).slice(0, wordsMax);
  // A title counts most. The tutorial, concepts and recipes come before the reference.
  const rankOf = ({ title, part }: Section) =>
    2 * words.filter((word) => title.toLowerCase().includes(word)).length +
    (['Tutorial', 'Concepts', 'Recipes'].includes(part) ? 1.5 : 0);
  const found = sections
    .filter(({ lowerCase }) => words.length > 0 && words.every((word) => lowerCase.includes(word)))
    .sort((a, b) => rankOf(b) - rankOf(a));
  const items = found.slice(0, resultsMax).map(({ href, title, part, text }) => {
    const from = Math.max(0, text.toLowerCase().indexOf(words[0] ?? '') - excerptLength / 4);
    const excerpt = `${from > 0 ? '…' : ''}${text.slice(from, from + excerptLength)}…`;
    return `<li><a href="${escapeHtml(href)}">${escapeHtml(title)}</a> <small>${escapeHtml(part)}</small><p>${escapeHtml(excerpt)}</p></li>`;
  });
  const summary =
    found.length === 0
      ? 'No section has all of these words. Try fewer or other words.'
      : `Sections found: ${found.length}${found.length > resultsMax ? `. These are the first ${resultsMax}` : ''}.`;
  return `<h1>Search</h1><p>${summary}</p><ol>${items.join('')}</ol>`;
}

function sectionsOf(markdown: string, path: string, part: string): Section[] {
  const anchors = new Set<string>();
  // A comment in a shell script is not a heading.
  const safe = markdown.replaceAll(/^```.*?^```/gms, (code) => code.replaceAll(/^#/gm, ' #'));
  const plain = (text: string) =>
    text
      .replaceAll(/\]\([^)]*\)|```\w*|[[`*]|\|-[-|]*/g, '')
      .replaceAll(/[\s|]+/g, ' ')
      .trim();
  const all = safe.split(/^#+ /m).slice(1);
  const page = plain(all[0]?.split('\n', 1)[0] ?? '');
  return all.map((section, at) => {
    const heading = section.split('\n', 1)[0] ?? '';
    const title = at === 0 ? page : `${page}: ${plain(heading)}`;
    const text = plain(section.slice(heading.length));
    const href = `${path}#${addAnchor(anchors, heading)}`;
    return { href, title, part, text, lowerCase: `${title} ${text}`.toLowerCase() };
  });
}
