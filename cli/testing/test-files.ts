/**
 * The test files of the repository, and the tier of each. A file declares what it needs in a line
 * of its own:
 *
 * - `// @needs root networks wrk` puts it into the second tier (see `needs.ts` for the words);
 * - `// @also postgresql` runs it on SQLite, and again on PostgreSQL in the second tier.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { isOnRequest, type Kind, kindOf } from './kinds.ts';

export const root = join(import.meta.dirname, '../..');

export type Tier = 'first' | 'second' | 'on-request';

/** One run of one file. */
export interface TestFile {
  /** Relative to `root`. */
  readonly path: string;
  readonly kind: Kind;
  /** The vitest project that runs it. */
  readonly project: Kind | 'postgresql';
  readonly tier: Tier;
  readonly needs: readonly string[];
}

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
  const file: TestFile = { path, kind, project: kind, tier: tierOf(kind, needs), needs };
  const also = declared('also', text);
  if (also.length === 0) return [file];
  const more = [...needs, ...also];
  return [file, { ...file, project: 'postgresql', tier: tierOf(kind, more), needs: more }];
}

export const declared = (word: 'needs' | 'also', text: string): string[] =>
  [...text.matchAll(new RegExp(`^// @${word} (.*)`, 'gm'))].flatMap(
    ([, words = '']) => words.match(/[^\s,]+/g) ?? [],
  );

function tierOf(kind: Kind, needs: readonly string[]): Tier {
  if (isOnRequest(kind)) return 'on-request';
  return needs.length > 0 || kind === 'cluster' || kind === 'conformance' ? 'second' : 'first';
}
