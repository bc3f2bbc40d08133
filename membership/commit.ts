/** Finds the commit of the program's files without running git, which would delay each start. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';

/**
 * A package has the commit in `membership/commit.txt`, written by `git archive` or by the Debian
 * build. A clone has the commit in `.git`. Any other copy has none.
 */
export const findCommit = (root: string): string | undefined =>
  [read(root, 'membership/commit.txt'), headOf(root)].find((text) => /^[0-9a-f]{40,}$/.test(text));

function headOf(root: string): string {
  // In a linked worktree, `.git` is a file that names the folder, and branches are stored apart.
  const folder = resolve(root, /^gitdir: (.*)/.exec(read(root, '.git'))?.[1] ?? '.git');
  const head = read(folder, 'HEAD');
  const branch = /^ref: (.*)/.exec(head)?.[1];
  if (branch === undefined) return head;
  const common = resolve(folder, read(folder, 'commondir'));
  const packed = () =>
    read(common, 'packed-refs')
      .split('\n')
      .find((line) => line.endsWith(` ${branch}`))
      ?.split(' ')[0];
  return read(common, branch) || (packed() ?? '');
}

/** The commit is only displayed, so a file that cannot be read must not prevent the start. */
function read(folder: string, name: string): string {
  try {
    return fs.readFileSync(join(folder, name), 'utf8').trim();
  } catch {
    return '';
  }
}
