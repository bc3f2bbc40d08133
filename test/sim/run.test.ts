/** The time limit of `pileus sim` must not hide what the last seed has already found. */
// @slow
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';

/** The first seed is clean. The second begins with `second`, and its replay outlasts the limit. */
function runWith(second: string) {
  const to = `async ({ seed }) => {
    const report = { violations: [], days: 1, verdicts: new Verdicts() };
    if (seed === 1) return report;
    ${second};
    performance.now = () => Infinity;
    await new Promise(() => setInterval(() => {}, 1000));
  }`;
  const from = "(await import('./leases/simulation.ts')).simulateLeases";
  const plant = new URL('plant-bug.ts', import.meta.url);
  plant.searchParams.set('edits', JSON.stringify([{ file: 'test/sim/run.ts', from, to }]));
  const words = ['--only=leases', '--seeds=2', '--twice', '--minutes=60'];
  const runner = join(import.meta.dirname, 'run.ts');
  return spawnSync(process.execPath, [`--import=${plant}`, runner, ...words], { encoding: 'utf8' });
}

test.each([
  ['a violation', "if ((globalThis.first ??= report) === report) return { violations: ['lost'] }"],
  ['a broken invariant', "brokenInvariants.publish('lost')"],
])('%s in an unfinished seed fails the run', (_, second) => {
  const { status, stdout } = runWith(second);
  expect([status, stdout]).toEqual([1, expect.stringMatching(/lost\n.*--seed 2 /)]);
});
