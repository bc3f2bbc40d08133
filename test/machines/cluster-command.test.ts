/** The trial of docs/operator/machines.md, as printed. */
// @covers cli/testbed docs/operator/machines.md
// @needs root namespaces procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { pileus, root, runOk, scratchFolder } from '../support/cloud.ts';

test('a simulated cluster survives its first member', async () => {
  const folder = scratchFolder('trial');
  onTestFinished(async () => {
    await pileus(['testbed', 'down', folder]);
    fs.rmSync(folder, { recursive: true });
  });
  const page = fs.readFileSync(join(root, 'docs/operator/machines.md'), 'utf8');
  const script = /```sh\n([^`]+)```/.exec(page)?.[1] ?? '';
  const printed = await runOk('sh', ['-ec', script.replaceAll('/tmp/trial', folder)]);
  expect(printed).toMatch(/^m2 .* controller /m);
  expect(fs.globSync('*.pid', { cwd: folder })).toEqual([]);
});
