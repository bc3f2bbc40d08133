/** Runs the README's examples as printed, on the data of each release. */
// @covers README.md
// @needs root guest networks demo python3-swiftclient awscli jq libnbd-bin procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { killGuestProcess, runningGuests } from '../../compute-hooks/drivers/qemu/processes.ts';
import {
  type CloudInfo,
  freePortBase,
  launcher,
  run,
  runOk,
  scratchFolder,
} from '../support/cloud.ts';
import { AdminClient } from './admin-client.ts';
import { greeting, tour } from './readme-tour.ts';
import { releasedProgram, releases } from './upgrade/released.ts';

async function guestImageOf(info: CloudInfo): Promise<void> {
  const admin = await AdminClient.open(info);
  const list = () => admin.ask('image', 'GET', '/v2/images?name=pileus-guest');
  await until(list, ({ images }) => images[0]?.status === 'active', { timeoutMs: 600_000 });
}

/** Links the launcher, and keeps the key and the known hosts out of the user's home. */
function prepare(cwd: string): Record<string, string> {
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  return { HOME: cwd, AWS_EC2_METADATA_DISABLED: 'true' };
}

test.each(releases)('the tour runs on %s', async (release) => {
  const cwd = scratchFolder('tour');
  const data = join(cwd, 'data');
  onTestFinished(async () => {
    for (const pid of runningGuests(join(data, 'guests'))) await killGuestProcess(pid, systemClock);
    await run(launcher, ['down', '--data', data]);
    fs.rmSync(cwd, { recursive: true, force: true });
  });
  const ports = ['--port-base', `${await freePortBase()}`];
  const program = await releasedProgram(release);
  await guestImageOf(await program.up(data, ...ports));
  expect((await program.run(['down', '--data', data])).code).toBe(0);
  const options = { cwd, env: prepare(cwd), timeoutMs: 600_000 };
  await guestImageOf(JSON.parse(await runOk('./pileus', ['up', '--json', ...ports], options)));
  const printed = await runOk('bash', ['-e', '-c', tour], options);
  expect(printed).toContain(greeting);
  expect(printed).toContain('export-size: 1073741824');
  expect(printed).toContain('guest 42');
  expect(await runOk('./pileus', ['status'], options)).toMatch(/^.*\bhealthy\b/);
  expect(await runOk('./pileus', ['down'], options)).toContain('1 server still running');
  expect(await runOk('./pileus', ['down', '--all'], options)).toContain(
    'Powered off 1 server.\nStopped 6 network daemons.',
  );
  expect(await runOk('ps', ['-eo', 'args'])).not.toContain(data);
});
