/** Which passes of the record still hold for the present files. */
import { type Change, findAffectedTests } from './changed/affected-tests.ts';
import { changeSince } from './changed/select-changed.ts';
import { startsClouds } from './kinds.ts';
import { type Entry, keyOf, readRecord, recordPath } from './record.ts';
import { hasCommit } from './repository.ts';
import type { TestFile } from './test-files.ts';

const findChangeSince = (commit: string): Change | undefined =>
  hasCommit(commit) ? changeSince({ name: commit, commit }) : undefined;

/** The files that have not run, have failed, or cover something that changed after they passed. */
export function withoutPass(
  files: readonly TestFile[],
  record: ReadonlyMap<string, Entry> = readRecord(),
  findChange: typeof findChangeSince = findChangeSince,
): TestFile[] {
  const byCommit = Map.groupBy(files, (file) => {
    const entry = record.get(keyOf(file));
    return entry?.result === 'passed' ? entry.commit : undefined;
  });
  const open = new Set(
    [...byCommit].flatMap(([commit, ofCommit]) => {
      const change = commit === undefined ? undefined : findChange(commit);
      return change === undefined ? ofCommit : expiredBy(change, ofCommit);
    }),
  );
  return files.filter((file) => open.has(file));
}

/** Stricter than `--changed`: a test that starts a cloud covers all of it, and its packaging. */
function expiredBy(change: Change, files: readonly TestFile[]): TestFile[] {
  const changed = change.changed.filter((path) => path !== recordPath);
  if (changed.length === 0) return [];
  const { reasons, notCovering } = findAffectedTests(files, { ...change, changed });
  const isRepackaged = changed.some((path) => !path.includes('/') && !path.endsWith('.md'));
  return files.filter(
    ({ path, kind }) =>
      reasons.has(path) || notCovering.includes(path) || (isRepackaged && startsClouds(kind)),
  );
}
