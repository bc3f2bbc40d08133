/** The process that works on an operation is killed at points where that could leave a difference. */
// @slow
import { execFileSync, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { openSample } from './testing/sample.ts';

// Joined with what it imports, it starts in a third of the time.
let joined: string;
let script: string;
beforeAll(() => {
  joined = fs.mkdtempSync(join(tmpdir(), 'pileus-operations-joined-'));
  const source = 'cloud/operations/testing/crash';
  const program = join(import.meta.dirname, '../../tools/program/join.ts');
  execFileSync(process.execPath, [program, joined, `${source}.ts`], { stdio: 'inherit' });
  const current = fs.readFileSync(join(joined, 'current'), 'utf8').trim();
  script = join(joined, current, `${source}.js`);
});
afterAll(() => fs.rmSync(joined, { recursive: true }));

/**
 * `exam.test.ts` simulates a death at every point. Usually, real processes die around the step that
 * has a child, which has every kind of point; with `--thorough` around all steps.
 */
const steps = ['second', 'first', 'third', 'fourth'].slice(0, casesOf({ usual: 1, all: 4 }));
const forward = steps.flatMap((step) =>
  ['begun', 'worked', 'recorded'].map((at) => `${step}:${at}`),
);
const ofChild = ['child:begun', 'child:worked', 'child:recorded'];
const back = [
  'turned-back',
  ...steps.flatMap((step) => ['undone', 'undo-recorded'].map((at) => `${step}:${at}`)),
];

/** Starts the workflow in a process that dies at `point`; what it said before. */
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

/** Three at a time: each is a process. */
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
  it('an operation goes on to its end', async () => {
    const results = await each([...forward, ...ofChild, 'ended'], (point) =>
      surviving(point, false),
    );
    const whole = ['child.made', 'first.made', 'third.made'];
    for (const [point, result] of results) {
      // The child's own end comes first.
      expect([point, result]).toEqual([
        point,
        { ended: undefined, state: 'succeeded', made: whole },
      ]);
    }
  });

  it('an operation that fails is undone to the last trace', async () => {
    const results = await each(['fourth:begun', ...back], (point) => surviving(point, true));
    for (const [point, result] of results)
      expect([point, result]).toEqual([point, { ended: undefined, state: 'failed', made: [] }]);
  });
});
