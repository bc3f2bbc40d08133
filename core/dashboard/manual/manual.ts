/** The manual of the installed release, which therefore needs no internet access. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';

export const manualPath = '/manual/';
export const contentsPath = `${manualPath}docs/README.md`;
const searchPath = `${manualPath}search`;
const queryLengthMax = 200;

export interface ManualFile {
  readonly type: string;
  readonly body: Buffer | string;
}

const root = join(import.meta.dirname, '../../..');
/** The program's folder may also hold a cloud's data, so only these names are ever read. */
const served =
  /^\/manual\/(docs(?:\/[\w-]+)+\.(?:md|png|svg)|(?:README|CHANGELOG|SECURITY|CONTRIBUTING)\.md)$/;

function findFile(path: string): string | undefined {
  const name = served.exec(path)?.[1];
  return name !== undefined && fs.existsSync(join(root, name)) ? join(root, name) : undefined;
}

const readPage = (path: string): string => {
  const file = findFile(path);
  return file === undefined ? '' : fs.readFileSync(file, 'utf8');
};

/** `head` has the elements that load the dashboard's styles. */
export async function readManual(
  { pathname: path, searchParams }: URL,
  head: string,
): Promise<ManualFile> {
  const file = findFile(path);
  if (file === undefined && path !== searchPath)
    throw new Failure('missing', 'no-such-file', `The manual has no such page. Open ${manualPath}`);
  if (file?.endsWith('.png')) return { type: 'image/png', body: fs.readFileSync(file) };
  if (file?.endsWith('.svg')) return { type: 'image/svg+xml', body: fs.readFileSync(file) };
  // Loaded on first use, to keep the library out of an idle server's memory.
  const { escapeHtml, renderMarkdown } = await import('./markdown.ts');
  const { parseContents, renderSidebar } = await import('./contents.ts');
  const { renderSearch } = await import('./search.ts');
  const parts = parseContents(readPage(contentsPath), contentsPath);
  const text = readPage(path);
  const query = (searchParams.get('q') ?? '').slice(0, queryLengthMax);
  const isReachable = (target: string) =>
    /^https?:/.test(target) ||
    findFile(URL.parse(target, `http://dashboard${path}`)?.pathname ?? '') !== undefined;
  const title = /^# (.+)$/m.exec(text)?.[1]?.replaceAll('`', '') ?? 'Search';
  const main = file ? renderMarkdown(text, isReachable) : renderSearch(query, parts, readPage);
  const body = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeHtml(title)} · Pileus</title>
${head}
</head>
<body class="manual">
<header><a class="brand" href="/">Pileus</a><a href="${contentsPath}">Contents</a><a href="/">Dashboard</a>
<form role="search" action="${searchPath}"><input type="search" name="q" value="${escapeHtml(query)}" aria-label="Search the manual" placeholder="Search the manual"></form></header>
<main>${main}</main>
${renderSidebar(parts, path)}
</body>
</html>`;
  return { type: 'text/html; charset=utf-8', body };
}
