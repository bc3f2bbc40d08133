import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { comingPackages, installPackages } from './packages.ts';

let folder: string;
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'pileus-packages-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  fs.rmSync(folder, { recursive: true });
});

test('who waits for packages is told which, and for how long', async () => {
  const goOn = join(folder, 'go-on');
  // Stands in for Debian's, which takes minutes when others use it.
  const script = `#!/bin/sh\nuntil [ -e ${goOn} ]; do sleep 0.05; done\n`;
  fs.writeFileSync(join(folder, 'apt-get'), script, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  const installed = installPackages(['ovn-central', 'ovn-host']);
  expect(comingPackages(performance.now() + 180_000)).toBe(
    'installing packages (3 min so far): ovn-central ovn-host',
  );
  fs.writeFileSync(goOn, '');
  await installed;
  expect(comingPackages()).toBeUndefined();
});

test('two that install at the same time do so one after the other', async () => {
  const log = join(folder, 'log');
  const script = `#!/bin/sh\necho begin >>${log}; sleep 0.1; echo end >>${log}\n`;
  fs.writeFileSync(join(folder, 'apt-get'), script, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  await Promise.all([installPackages(['qemu-utils']), installPackages(['ovn-host'])]);
  expect(fs.readFileSync(log, 'utf8')).toBe('begin\nend\nbegin\nend\n');
});
