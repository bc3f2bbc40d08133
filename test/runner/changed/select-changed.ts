/** Narrows a selection to what the changes of this clone can affect, and explains the result. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ifThere } from '#common/if-there';
import { filesOf } from '../report.ts';
import { type Base, changedSince, findBase, findTextAt, trackedFiles } from '../repository.ts';
import type { Selection } from '../selection.ts';
import { root, type TestFile } from '../test-files.ts';
import { type Change, findAffectedTests, moduleOf } from './affected-tests.ts';

const changeSince = (base: Base): Change => ({
  paths: trackedFiles(),
  changed: changedSince(base),
  findText: (path) => ifThere(() => fs.readFileSync(join(root, path), 'utf8')),
  findEarlierText: (path) => findTextAt(base, path),
});

export function selectChanged(
  { selected, leftOut }: Selection,
  wantedBase: string | undefined,
): Selection & { readonly explanation: string } {
  const base = findBase(wantedBase);
  const change = changeSince(base);
  const { changed } = change;
  const { reasons, notCovering } = findAffectedTests([...selected, ...leftOut], change);
  const isAffected = ({ path }: TestFile) => reasons.has(path);
  const chosen = selected.filter(isAffected);
  const count = `${changed.length} ${changed.length === 1 ? 'file differs' : 'files differ'}`;
  const lines = [
    `── ${count} from ${base.name} (${base.commit.slice(0, 9)}): ${chosen.length} of ${filesOf(selected.length)} can be affected`,
  ];
  for (const [reason, ofReason] of Map.groupBy(chosen, ({ path }) => reasons.get(path))) {
    const modules = [...Map.groupBy(ofReason, ({ path }) => moduleOf(path))];
    const counts = modules.map(([module, { length }]) => `${module} ${length}`);
    lines.push(`  those that ${reason}: ${counts.join(', ')}`);
  }
  const others = selected.map(({ path }) => path).filter((path) => notCovering.includes(path));
  if (others.length > 0)
    lines.push(`  not selected, since they cover other parts of the program: ${others.join(', ')}`);
  return { selected: chosen, leftOut: leftOut.filter(isAffected), explanation: lines.join('\n') };
}
