/** What happens in the year, and what the operator does about it. */
import { join } from 'node:path';
import { expect } from 'vitest';
import { version } from '#membership/version';
import { makeReadOnly } from '../../support/machines/test-machine.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';
import type { MinioServer } from '../../support/minio-server.ts';
import { lostSiteScript } from '../../support/offsite.ts';
import { diskMib, type Operator } from './operator.ts';
import type { SyncedFiles } from './synced-files.ts';
import type { Tenant } from './tenant.ts';

export interface Site {
  readonly machines: TestMachines;
  readonly operator: Operator;
  readonly tenant: Tenant;
  readonly files: SyncedFiles;
  readonly offsite: MinioServer;
}

export interface Stage {
  readonly title: string;
  /** The failed requests that the manual allows in this stage. By default, none. */
  readonly mayFail?: RegExp;
  /** Nothing can be written at its end. */
  readonly endsFull?: true;
  act(site: Site): Promise<void>;
}

/** A full cloud answers 507, or 503 while deleted data is being freed. */
const whileFull = /^PUT \S+ 50[37]$/;

export const stages: readonly Stage[] = [
  { title: 'the machine fills up', act: fill, mayFail: whileFull, endsFull: true },
  { title: 'it is upgraded', act: upgrade, mayFail: /./, endsFull: true },
  { title: 'it gets disks', act: addDisks, mayFail: whileFull },
  { title: 'the upgrade is finished', act: finishUpgrade },
  { title: 'it grows to three members', act: growToThree },
  { title: 'the cloud is protected', act: protect },
  { title: 'the cluster fills up', act: fill, mayFail: whileFull, endsFull: true },
  { title: 'its members get disks', act: addDisks, mayFail: whileFull },
  { title: 'it grows to five members', act: growToFive },
  { title: 'a disk fails', act: loseDisk },
  { title: 'a member is destroyed', act: loseMember, mayFail: /./ },
  { title: 'the site is lost, and restored on empty disks', act: loseSite },
];

async function fill({ tenant, operator }: Site): Promise<void> {
  await tenant.fillCloud();
  await operator.status('is full');
}

/** Follows docs/operator/upgrade.md. */
async function upgrade({ machines, operator }: Site): Promise<void> {
  const backup = ['backup', 'create', join(machines.folder, 'pileus.backup')];
  await operator.type(backup, operator.desk, 'another long passphrase');
  await operator.runScript('./pileus down; git pull -q; ./pileus up');
  expect(await operator.status()).toContain(`version ${version}`);
}

/** The upgrade's other steps, which wait for room because a mount writes. */
async function finishUpgrade({ operator, tenant, files }: Site): Promise<void> {
  await tenant.stop();
  await files.unmount(operator.desk);
  await files.mount(operator.desk);
  tenant.start();
  expect(await operator.status()).toContain('master-key export');
  await operator.runScript('./pileus master-key export > master-key');
  const { desk } = operator;
  const { stdout } = await desk.run([desk.program, 'doctor', '--data', desk.data]);
  // The system disk is indeed small.
  expect(stdout.match(/^\d+\. .*/gm)).toEqual([expect.stringContaining('are free on the disk')]);
}

async function addDisks({ operator }: Site): Promise<void> {
  let status = await operator.status('disk add');
  for (let added = 0; status.includes('disk add'); added++) {
    expect(added, 'the disks that status has asked for').toBeLessThan(6);
    await operator.followWithDisk('add-disk', status);
    status = await operator.status();
  }
}

async function growToThree({ machines, operator, tenant, files }: Site): Promise<void> {
  const verbose = await operator.type(['status', '--verbose']);
  await operator.join(['m2', 'm3'], await operator.follow('add-member', verbose));
  await operator.type(['address', 'set', machines.sharedAddress]);
  await tenant.stop();
  await tenant.moveTo(operator.desk);
  // docs/operator/shared-address.md
  await files.unmount(operator.desk);
  await files.mount(operator.desk);
  tenant.start();
}

async function protect({ operator, offsite }: Site): Promise<void> {
  expect(await operator.status()).toContain('but no objects or volumes');
  await operator.runScript(lostSiteScript('Protect', offsite));
}

async function growToFive({ operator }: Site): Promise<void> {
  await operator.join(['m4', 'm5'], await operator.type(['invite', '--machines', '2']));
}

async function loseDisk({ machines, operator }: Site): Promise<void> {
  for (const disk of machines.get('m2').disks.slice(0, 1)) makeReadOnly(disk);
  await operator.followWithDisk('replace-disk', await operator.status('disk replace'));
}

/** It is the worst one to lose: the controller, which also holds the volume. */
async function loseMember({ machines, operator, tenant }: Site): Promise<void> {
  const { holder } = JSON.parse(await operator.type(['volume', 'show', 'files', '--json']));
  const lost = machines.get(holder);
  await operator.type(['failover', 'switchover', '--to', lost.name]);
  await lost.powerOff();
  lost.wipe();
  operator.members = operator.members.filter((member) => member !== lost);
  const status = await operator.status(`node remove ${lost.name}`);
  await tenant.untilWorking();
  await operator.follow('member-down', status, { only: [1] });
}

/** docs/recipes/lost-site.md. A backup has only what was written before it, so writing ends. */
async function loseSite({ machines, operator, tenant, files, offsite }: Site): Promise<void> {
  await tenant.stop();
  await operator.type(['backup', 'run', '--wait']);
  for (const member of operator.members) {
    await member.powerOff();
    member.wipe();
  }
  await files.cutOff();

  const fresh = machines.get('m7');
  operator.members = [fresh];
  while (fresh.disks.length < 3) fresh.plugDisk(2 * diskMib);
  const up = ['./pileus up --host', fresh.address, ...fresh.deviceOptions].join(' ');
  await operator.runScript(lostSiteScript('Restore', offsite).replace('./pileus up', up));
  await operator.status();
  await operator.runScript(lostSiteScript('Finish', offsite));
  await operator.runScript(lostSiteScript('Replace the original', offsite));
  await tenant.moveTo(fresh);
  // The restore has fenced the export: docs/user/volumes.md.
  await operator.type(['volume', 'release', 'files']);
  await files.mount(fresh);
  await tenant.expectObjectsIntact();
  await tenant.expectFilesIntact();
  tenant.start();
}
