/** Kills the process that runs an operation, at each crash point. */
// @slow
import { execFileSync, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { openSample } from './testing/sample.ts';

// The bundled program, which starts in a third of the time.
let bundles: string;
let script: string;
beforeAll(() => {
  bundles = fs.mkdtempSync(join(tmpdir(), 'pileus-operations-bundles-'));
  const source = 'core/operations/testing/crash';
  const program = join(import.meta.dirname, '../../tools/bundle/build.ts');
  execFileSync(process.execPath, [program, bundles, `${source}.ts`], { stdio: 'inherit' });
  const current = fs.readFileSync(join(bundles, 'current'), 'utf8').trim();
  script = join(bundles, current, `${source}.js`);
});
afterAll(() => fs.rmSync(bundles, { recursive: true }));

/**
 * By default only the step with a child, which has every kind of crash point; `--thorough` covers
 * all steps. `simulated-crashes.test.ts` simulates a crash at every point.
 */
const steps = ['second', 'first', 'third', 'fourth'].slice(0, casesOf({ usual: 1, all: 4 }));
const forward = steps.flatMap((step) =>
  ['begun', 'worked', 'recorded'].map((at) => `${step}:${at}`),
);
const ofChild = ['child:begun', 'child:worked', 'child:recorded'];
const back = [
  'rollback-begun',
  ...steps.flatMap((step) => ['undone', 'undo-recorded'].map((at) => `${step}:${at}`)),
];

/** Runs the workflow in a process that dies at `point`; returns its output. */
function die(folder: string, point: string, fails: boolean): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const args = [script, folder, point, String(fails)];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    let said = '';
    child.stdout.on('data', (bytes) => {
      said += bytes;
    });
    child.on('error', reject);
    child.on('close', () => resolve(said.trim().split('\n')));
  });
}

async function surviving(point: string, fails: boolean) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-operations-'));
  const [id = '', ended] = await die(folder, point, fails);
  const room = await openSample(folder);
  const operation = await room.operations.outcome(id);
  await room.close();
  const made = fs.readdirSync(folder).filter((name) => name.endsWith('.made'));
  fs.rmSync(folder, { recursive: true });
  return { ended, state: operation.state, made: made.sort() };
}

/** Three at a time, since each is a process. */
async function each<T>(points: readonly string[], work: (point: string) => Promise<T>) {
  const results = new Map<string, T>();
  const left = [...points];
  const take = async () => {
    for (let point = left.shift(); point !== undefined; point = left.shift())
      results.set(point, await work(point));
  };
  await Promise.all([take(), take(), take()]);
  return results;
}

describe('killed with SIGKILL', () => {
  it('an operation resumes and succeeds', async () => {
    const results = await each([...forward, ...ofChild, 'ended'], (point) =>
      surviving(point, false),
    );
    const whole = ['child.made', 'first.made', 'third.made'];
    for (const [point, result] of results) {
      // The child ends first.
      expect([point, result]).toEqual([
        point,
        { ended: undefined, state: 'succeeded', made: whole },
      ]);
    }
  });

  it('a failing operation is rolled back completely', async () => {
    const results = await each(['fourth:begun', ...back], (point) => surviving(point, true));
    for (const [point, result] of results)
      expect([point, result]).toEqual([point, { ended: undefined, state: 'failed', made: [] }]);
  });
});
