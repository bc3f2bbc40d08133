/** Three members of the previous release are upgraded under load, in the less usual ways. */
// @covers membership/maintenance/upgrade
// @needs root git guest namespaces procps address images

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { version } from '#membership/version';
import { call } from '#server/operator/client';
import { say } from '../../machines/failover/cluster-state.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';
import {
  expectUpgraded,
  installClones,
  patience,
  printedCommand,
  shell,
  startPreviousCluster,
  versionsAt,
} from '../../support/upgrade/previous-cluster.ts';
import { builtPackage } from '../built-package.ts';
import { previousRelease } from './released.ts';

test('the upgrade finishes although the command is killed and repeated at each step', async () => {
  const { machines, load } = await startPreviousCluster((all) =>
    installClones(all, ['m1', 'm2', 'm2']),
  );
  const m1 = machines.get('m1');
  const words = [...m1.enter, m1.program, ...printedCommand('A git clone'), '--data', m1.data];
  const position = async () => {
    const report = await call(dataFolder(m1.data), 'upgrade-status');
    return report && [report.state, report.remaining[0], report.step].join(' ');
  };
  const seen: string[] = [];
  while (!seen.at(-1)?.startsWith('done')) {
    const command = spawn('nsenter', words, { stdio: 'ignore' });
    const ended = once(command, 'exit');
    // There is no answer while the member restarts.
    const next = await until(async () => {
      const now = await position();
      return now !== null && now !== seen.at(-1) && now;
    });
    seen.push(String(next));
    command.kill('SIGKILL');
    await ended;
  }
  say(`killed at: ${seen.join(', ')}`);
  expect(seen.filter((one) => one.startsWith('failed'))).toEqual([]);
  expect(seen.length).toBeGreaterThan(6);
  await m1.pileus(printedCommand('A git clone'), patience);
  await expectUpgraded(machines, load);
});

test('with a member off, the others are upgraded, and it follows when it has returned', async () => {
  const { machines, load } = await startPreviousCluster((all) =>
    installClones(all, ['m1', 'm1', 'm3']),
  );
  const [m2, m3] = [machines.get('m2'), machines.get('m3')];
  const upgrade = printedCommand('A git clone');
  // One of three members cannot serve alone.
  await load.stop();
  await m3.powerOff();
  await until(async () => (await m2.status()).machines.some(({ state }) => state === 'down'));
  await expect(m2.pileus(upgrade)).rejects.toThrow('add --allow-downtime');
  const printed = await m2.pileus([...upgrade, '--allow-downtime'], patience);
  expect(printed).toContain('Left out, because they were down: m3');
  expect((await versionsAt(m2)).slice(0, 2)).toEqual([version, version]);
  await m3.boot();
  await load.start();
  say(await m2.pileus(upgrade, patience));
  await expectUpgraded(machines, load);
});

/** Each machine gets system folders of its own, which begin as those of this one. */
async function installPackages(machines: TestMachines): Promise<void> {
  const built = await builtPackage();
  fs.copyFileSync(built, join(machines.folder, basename(built)));
  await shell(
    machines,
    `mkdir old; git -C "$ROOT" archive ${previousRelease} | tar x -C old
    old/tools/debian/build.sh previous`,
    { PILEUS_GUEST: 'no' },
  );
  for (const machine of machines.all) {
    await machine.sh(
      `for top in usr etc var; do
        layer=${join(machines.folder, `${machine.name}-system`)}/$top; mkdir -p $layer/upper $layer/work
        mount -t overlay overlay -o lowerdir=/$top,upperdir=$layer/upper,workdir=$layer/work /$top
      done
      apt-get install -y --no-remove --no-install-recommends ./previous/pileus_*.deb
      PILEUS_JOIN=now /usr/bin/pileus --version`,
    );
    machine.program = '/usr/bin/pileus';
  }
}

test('no request fails during an upgrade with the Debian package', async () => {
  const { machines, load } = await startPreviousCluster(installPackages);
  const [m1, upgrade] = [machines.get('m1'), printedCommand('The Debian package')];
  say(await m1.pileus(upgrade, patience));
  const launches = () =>
    Promise.all(machines.all.map((one) => one.sh(`cat ${one.data}/run/data-plane.pid`)));
  const before = await launches();
  await m1.pileus(upgrade, patience);
  expect(await launches()).toEqual(before);
  await expectUpgraded(machines, load);
}, 1_800_000);
