/**
 * A year of a storage cloud, by the manual and with default settings. One machine of the previous
 * release fills up, is upgraded, gets disks, grows to three members, fills up again and grows to
 * five. It loses a disk, a member and at last its site. Objects and the files of a mounted volume
 * are written throughout, and all are read after each stage; the files only while there is room,
 * since a mount waits on a full cloud. It needs `micromamba`.
 *
 * m1 to m5 are the members, m6 mounts the volume, and m7 is the machine at the new site.
 */
// @covers membership/advice membership/ring replicator/backup docs/recipes/lost-site.md
// @needs root git namespaces procps address mounts openssl

import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { startOffsite } from '../../support/offsite.ts';
import { installClones } from '../../support/upgrade/previous-cluster.ts';
import { say, secondsSince } from '../failover/cluster-state.ts';
import { diskMib, Operator } from './operator.ts';
import { type Site, stages } from './stages.ts';
import { SyncedFiles } from './synced-files.ts';
import { Tenant } from './tenant.ts';

test('nothing that was acknowledged is lost in a year', { timeout: 3_600_000 }, async () => {
  const site = await openSite();
  const { operator, tenant } = site;
  tenant.start();
  await tenant.untilWorking();
  for (const { title, act, mayFail, endsFull } of stages) {
    const beganMs = performance.now();
    say(`── ${title}`);
    await act(site);
    if (!endsFull) {
      await tenant.untilWorking();
      await operator.untilDone();
      await tenant.expectFilesIntact();
    }
    await tenant.expectObjectsIntact();
    const refusals = tenant.takeRefusals();
    const unexpected = refusals.filter((refusal) => !mayFail?.test(refusal));
    expect.soft(unexpected, `requests that failed while ${title}`).toEqual([]);
    say(`── ${title}: ${secondsSince(beganMs)} s, ${refusals.length} requests failed`);
  }
  expect(await operator.type(['verify', '--deep'])).toContain('no damage');
});

/** The first day. Whatever it starts is removed at the end of the test, in reverse order. */
async function openSite(): Promise<Site> {
  const machines = await TestMachines.start('year', { count: 7, disks: 0, diskMib });
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
    await machines.remove();
  });
  // All machines share one clone, so those that come after the upgrade have the new release.
  await installClones(
    machines,
    machines.all.map(() => 'shared'),
  );
  const offsite = await startOffsite(join(machines.folder, 'offsite'), machines.testAddress);
  onTestFinished(() => offsite.stop());

  const [first, operator] = [machines.get('m1'), new Operator(machines)];
  operator.members = [first];
  await operator.type(['up', '--only', 'storage', '--host', first.address]);
  await operator.type(['volume', 'create', 'files', '--size', '256MiB']);
  const files = new SyncedFiles(machines.get('m6'));
  const tenant = await Tenant.create(first, files);
  onTestFinished(() => tenant.close());
  await files.mount(first);
  return { machines, operator, tenant, files, offsite };
}
