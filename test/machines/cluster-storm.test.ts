/** Faults by hand and a short storm, as docs/operator/simulate-failures.md prints them. */
// @covers test/storm cli/testbed docs/operator/simulate-failures.md
// @alone
// @needs root address packetFaults clockFaults procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { launcher, pileus, root, runOk, scratchFolder } from '../support/cloud.ts';

const page = fs.readFileSync(join(root, 'docs/operator/simulate-failures.md'), 'utf8');
const [create = '', byHand = '', storm = ''] = [...page.matchAll(/```sh\n([^`]+)```/g)].map(
  ([, script]) => script,
);
const folder = scratchFolder('storm');
const timeoutMs = 900_000;
const runAsPrinted = (script: string) =>
  runOk('sh', ['-ec', script.replaceAll('/tmp/trial', folder)], { timeoutMs });

afterAll(async () => {
  await pileus(['testbed', 'down', folder]);
  fs.rmSync(folder, { recursive: true });
});

test('faults are injected, listed and healed by hand', { timeout: timeoutMs }, async () => {
  await runAsPrinted(create);
  const printed = await runAsPrinted(byHand);
  for (const line of [
    'The clock of m2 is 8d ahead',
    'Packets from m1 to m3 are dropped',
    'Packets from clients to m4 are held',
    'm5 is paused',
    'm3 is cut off from the other members',
    'm4 has a snapshot',
  ])
    expect(printed).toContain(line);
  expect(JSON.parse(await runOk(launcher, ['testbed', 'faults', folder, '--json'])).faults).toEqual(
    [],
  );
});

test('a storm passes, and so does its saved history', { timeout: timeoutMs }, async () => {
  const history = /^The history is (.+)$/m.exec(await runAsPrinted(storm))?.[1] ?? '';
  const verdict = JSON.parse(await runOk(launcher, ['testbed', 'check', history, '--json']));
  expect(verdict.violations).toEqual([]);
  expect(verdict.rounds).toBeGreaterThan(2);
  expect(verdict.acknowledgedWrites).toBeGreaterThan(1_000);
});
