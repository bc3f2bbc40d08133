/** Three members of the previous release are upgraded from git, as the manual prints it. */
// @covers membership wire failover server/member server/start docs/operator/upgrade.md
// @needs root git namespaces procps address images

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { dataFolder } from '#membership/folder/data-folder';
import { controllerOf, say } from '../../machines/failover/cluster-state.ts';
import { findMarks } from '../../support/upgrade/checked-load.ts';
import {
  expectUpgraded,
  installClones,
  patience,
  printedCommand,
  startPreviousCluster,
} from '../../support/upgrade/previous-cluster.ts';

test('no request fails, and an upgrade that stops continues with the command that it prints', {
  timeout: 1_200_000,
}, async () => {
  const { machines, load } = await startPreviousCluster((all) =>
    installClones(all, ['m1', 'm1', 'm3']),
  );
  const [m1, m2] = [machines.get('m1'), machines.get('m2')];
  // While devices are slow or just connecting, a coded object is replicated, and recoded later.
  let attempts = 0;
  const { series, marks } = await until(async () => {
    const series = `fragment-mark-${attempts++}`;
    const count = await load.storeMarked(series);
    const marks = await findMarks(machines.all, series);
    expect(marks.size, 'each mark is on one device').toBe(count);
    return { series, marks };
  });
  const lock = join(machines.folder, 'm3-clone/.git/index.lock');
  fs.writeFileSync(lock, '');
  const stopped = await m1.pileus(printedCommand('A git clone'), patience).catch(String);
  expect(stopped).toContain('stopped at m3 (2 of 3), step install');

  expect(await controllerOf(m1)).toBe('m2');
  await expect(m2.pileus(['failover', 'switchover'])).rejects.toThrow('runs an older release');
  const pidOfUpgraded = () => fs.readFileSync(join(m2.data, 'run/data-plane.pid'), 'utf8');
  const pid = pidOfUpgraded();
  fs.rmSync(lock);
  const remedy = String(/pileus (upgrade [0-9a-f]{12})/.exec(stopped)?.[1]).split(' ');
  say(await m1.pileus(remedy, patience));
  // Without the stored progress, it finds that every member runs the release.
  expect(await m1.pileus(remedy, patience)).toContain('upgrade is complete');
  expect(pidOfUpgraded()).toBe(pid);
  await expectUpgraded(machines, load);
  expect(await findMarks(machines.all, series), 'no fragment has moved').toEqual(marks);
  await until(() => loadMap(dataFolder(m1.data))?.releaseMin === '0.8.0');
});
