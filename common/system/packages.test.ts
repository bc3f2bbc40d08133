// @needs apt
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { systemClock } from '../clock.ts';
import { distribution } from './distribution.ts';
import { installPackages, installProgress } from './packages.ts';

let folder: string;
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'pileus-packages-'));
  // Only the stand-ins in the folder are called, whatever this machine is.
  vi.stubEnv('PILEUS_INSTALLS', undefined);
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  vi.spyOn(distribution, 'installer', 'get').mockReturnValue('apt');
  fs.writeFileSync(join(folder, 'dpkg-query'), '#!/bin/sh\n', { mode: 0o755 });
  fs.writeFileSync(join(folder, 'systemctl'), '#!/bin/sh\n', { mode: 0o755 });
  vi.useFakeTimers({ toFake: ['performance'] });
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  fs.rmSync(folder, { recursive: true });
});

test('the progress message names the packages and the elapsed time', async () => {
  const goOn = join(folder, 'go-on');
  // A stand-in for apt-get that blocks, as it does while another process holds its lock.
  const script = `#!/bin/sh\nuntil [ -e ${goOn} ]; do sleep 0.05; done\n`;
  fs.writeFileSync(join(folder, 'apt-get'), script, { mode: 0o755 });
  const installed = installPackages(['one', 'other']);
  expect(installProgress(systemClock.monotonicMs() + 180_000)).toMatch(
    /^installing packages \(\d+ min so far\): one other$/,
  );
  fs.writeFileSync(goOn, '');
  await installed;
  expect(installProgress()).toBeUndefined();
});

test('concurrent installations run one after the other', async () => {
  const log = join(folder, 'log');
  const script = `#!/bin/sh\necho begin >>${log}; sleep 0.1; echo end >>${log}\n`;
  fs.writeFileSync(join(folder, 'apt-get'), script, { mode: 0o755 });
  await Promise.all([installPackages(['one']), installPackages(['other'])]);
  expect(fs.readFileSync(log, 'utf8')).toBe('begin\nend\nbegin\nend\n');
});
