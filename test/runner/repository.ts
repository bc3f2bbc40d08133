/** What the runner asks git about the clone. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common/failure';
import { root } from './test-files.ts';

/** Undefined if git refuses, as for a commit or a file that does not exist. */
function tryGit(...args: string[]): string | undefined {
  // Root may run the tests in another user's clone.
  const { status, stdout } = spawnSync('git', ['-c', `safe.directory=${root}`, ...args], {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  return status === 0 ? stdout : undefined;
}

function pathsOf(command: string, ...args: string[]): string[] {
  const listed = tryGit(command, '-z', ...args);
  if (listed !== undefined) return listed.split('\0').filter((path) => path !== '');
  const message = `\`git ${command}\` failed in ${root}. Install git, and run the tests in a clone`;
  throw new Failure('missing', 'no-clone', message);
}

const untrackedFiles = () => pathsOf('ls-files', '--others', '--exclude-standard');

/** Files that git tracks or would track. */
export const trackedFiles = (): string[] =>
  pathsOf('ls-files', '--cached', '--others', '--exclude-standard').filter((path) =>
    fs.existsSync(join(root, path)),
  );

export interface Base {
  readonly name: string;
  readonly commit: string;
}

/** The last commit that `HEAD` shares with `wanted`, or by default with its upstream. */
export function findBase(wanted: string | undefined): Base {
  for (const name of wanted === undefined ? ['@{upstream}', 'origin/HEAD', 'HEAD'] : [wanted]) {
    const commit = tryGit('merge-base', '--end-of-options', name, 'HEAD')?.trim();
    if (commit !== undefined) return { name, commit };
  }
  const message = `${wanted ?? 'HEAD'} is not a commit in the history of this clone. Give --base a branch, a tag or a commit`;
  throw new Failure('invalid', 'no-such-base', message);
}

/** Committed or not. A renamed file counts under both names. */
export const changedSince = ({ commit }: Base): string[] => [
  ...pathsOf('diff', '--name-only', '--no-renames', commit),
  ...untrackedFiles(),
];

export const findTextAt = ({ commit }: Base, path: string): string | undefined =>
  tryGit('show', `${commit}:${path}`);

/** The lines that were added or changed, and those before a deletion. Undefined for a new file. */
export function changedLines(base: Base, path: string): number[] | undefined {
  if (findTextAt(base, path) === undefined) return undefined;
  const diff = tryGit(
    'diff',
    '--unified=0',
    '--no-color',
    '--no-ext-diff',
    base.commit,
    '--',
    path,
  );
  const hunks = [...(diff ?? '').matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)];
  return hunks.flatMap(([, first, count = '1']) =>
    Array.from({ length: Math.max(1, Number(count)) }, (_, at) => Number(first) + at),
  );
}
