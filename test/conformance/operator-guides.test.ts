/** The operator's guides that need nothing but a cloud for storage, run as they are printed. */
// @needs root awscli curl python3-openstackclient
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePortBase, launcher, run, scratchFolder } from '../support/cloud.ts';
import { scriptOf } from './guides/guide-script.ts';

/** Only the folder and the ports differ from the page. */
async function runInNewFolder(script: string, settings: Record<string, string>): Promise<string> {
  const cwd = scratchFolder('operator-guides');
  const data = join(cwd, 'data');
  onTestFinished(async () => {
    await run(launcher, ['down', '--data', data]);
    fs.rmSync(cwd, { recursive: true, force: true });
  });
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const base = await freePortBase();
  const own = script
    .replaceAll(/\b808(\d)\b/g, (_, offset: string) => String(base + Number(offset)))
    .replaceAll('/srv/pileus', data);
  const env = {
    HOME: cwd,
    AWS_EC2_METADATA_DISABLED: 'true',
    PILEUS_PORT_BASE: String(base),
    ...settings,
  };
  const ran = await run('bash', ['-exc', `unset AWS_CA_BUNDLE\n${own}`], {
    cwd,
    env,
    timeoutMs: 300_000,
  });
  expect(ran.code, ran.stderr.slice(-1_500)).toBe(0);
  return ran.stdout;
}

test('a CI job stores a file, and the control API answers after its process was killed', async () => {
  const script = [
    'echo text > README.md',
    scriptOf('operator/storage-only.md', 'In a CI job'),
    'before=$(cat data/run/control-plane.pid)',
    scriptOf('operator/processes.md'),
    'until now=$(cat data/run/control-plane.pid) && [ "$now" != "$before" ]; do sleep 1; done',
    scriptOf('operator/control-api.md'),
  ];
  const printed = await runInNewFolder(script.join('\n'), { PILEUS_CLOUD_PROCESSES: 'two' });
  expect(printed).toContain('to s3://uploads/README.md');
  expect(printed).toMatch(/\{"status":\{.*"replicas":1/);
}, 300_000);

test('one machine starts, is healthy and stops', async () => {
  const script = scriptOf('operator/install.md', 'One machine');
  expect(await runInNewFolder(script, { PILEUS_ONLY: 'storage' })).toMatch(/^healthy, /m);
}, 300_000);
