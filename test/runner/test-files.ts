/**
 * The test files of the repository, and the tier of each. A file declares what it needs in a line
 * of its own:
 *
 * - `// @needs root networks wrk` puts it into the second tier (see `needs.ts` for the words);
 * - `// @slow` does so too, for a file that needs nothing but time;
 * - `// @also postgresql` runs it on SQLite, and again on PostgreSQL in the second tier;
 * - `// @alone` keeps other long tests from running beside it, because it measures;
 * - `// @covers proxy objects` names, for `--changed`, what it reads or runs without importing it.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { isOnRequest, type Kind, kindOf } from './kinds.ts';

export const root = join(import.meta.dirname, '../..');

export type Tier = 'first' | 'second' | 'on-request';

export interface TestFile {
  /** Relative to `root`. */
  readonly path: string;
  readonly kind: Kind;
  readonly onPostgresql: boolean;
  readonly tier: Tier;
  readonly needs: readonly string[];
  readonly isAlone: boolean;
}

/** The row of the report that counts it. */
export const labelOf = ({ kind, onPostgresql }: Pick<TestFile, 'kind' | 'onPostgresql'>): string =>
  onPostgresql ? 'postgresql' : kind;

export function listTestFiles(): TestFile[] {
  const exclude = (path: string) => /^(node_modules|dashboard|data|data-[^/]*)$/.test(path);
  return fs
    .readdirSync(root)
    .filter((name) => !name.startsWith('.') && !exclude(name))
    .flatMap((name) => fs.globSync(`${name}/**/*.test.ts`, { cwd: root }))
    .sort()
    .flatMap((path) => runsOf(path, fs.readFileSync(join(root, path), 'utf8')));
}

export function runsOf(path: string, text: string): TestFile[] {
  const kind = kindOf(path);
  const needs = declared('needs', text);
  const isSlow = /^\/\/ @slow\b/m.test(text);
  const file: TestFile = {
    path,
    kind,
    onPostgresql: false,
    tier: tierOf(kind, isSlow || needs.length > 0),
    needs,
    isAlone: /^\/\/ @alone\b/m.test(text),
  };
  const also = declared('also', text);
  if (also.length === 0) return [file];
  const more = [...needs, ...also];
  return [file, { ...file, onPostgresql: true, tier: tierOf(kind, true), needs: more }];
}

export const declared = (word: 'needs' | 'also' | 'covers', text: string): string[] =>
  [...text.matchAll(new RegExp(`^// @${word} (.*)`, 'gm'))].flatMap(
    ([, words = '']) => words.match(/[^\s,]+/g) ?? [],
  );

function tierOf(kind: Kind, isSecond: boolean): Tier {
  if (isOnRequest(kind)) return 'on-request';
  return isSecond || kind === 'cluster' || kind === 'conformance' ? 'second' : 'first';
}
