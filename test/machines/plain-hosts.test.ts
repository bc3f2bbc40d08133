/** A plain libvirt guest runs databases on exports of three members, while their holder fails. */
// @covers core/volume/exports block-gateway/routing
// @needs root namespaces procps chromium servers guest qemu-utils libiscsi-bin qemu-block-extra sqlite3 libvirt libvirt-daemon libvirt-daemon-driver-qemu

import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { Libvirtd } from '../long/hypervisors/libvirtd.ts';
import { runOk } from '../support/cloud.ts';
import { io, openSession } from '../support/initiator.ts';
import { lightCloud } from '../support/light-clouds.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { makeLedgerDisk, readLedger, startLedgerGuest } from './guests/libvirt-ledgers.ts';

/** The last uses the guest's own initiator. */
const ledgers = ['nbd', 'tls', 'libiscsi', 'openiscsi'] as const;
const slowly = { timeoutMs: 150_000 };
const addresses = new Map<string, string>();
let machines: TestMachines;
let libvirt: Libvirtd;
let readConsole = () => '';
let spareTarget: string;

async function exportVolume(name: string, file: string, how: { tls?: true; iscsi?: true }) {
  const controller = dataFolder(machines.get('m1').data);
  const { id, nbd = '' } = await call(controller, 'volume-create', { name, file, export: true });
  addresses.set(name, nbd);
  const { uri, snippets, warning } = await call(controller, 'volume-export', {
    volume: id,
    ...how,
  });
  expect(uri).toContain(machines.sharedAddress);
  expect(warning).toBeUndefined();
  return { ...snippets, uri, ledger: ledgerCommand(name, id) };
}

const ledgerCommand = (name: string, id: string) =>
  `ledger ${name} $(with_serial ${id.slice(0, 20)})`;

/** Creates and exports a volume in the dashboard, and copies the snippets from its page. */
async function exportInDashboard(user: DashboardUser, name: string, file: string, how: RegExp) {
  await user.show('volumes?new');
  await user.submit({ Name: name, Size: '1' });
  await user.row(name).getByText('Available').waitFor();
  const controller = dataFolder(machines.get('m1').data);
  const { id, nbd = '' } = await call(controller, 'volume-show', { volume: name });
  await runOk('qemu-img', ['convert', '-n', '-f', 'raw', '-O', 'raw', file, nbd]);
  addresses.set(name, nbd);
  await user.link(name).click();
  await user.button('Export').click();
  await user.page.getByRole('radio', { name: how }).first().check();
  await user.submit();
  await user.page.getByText(/<disk type=.network/).waitFor();
  const texts = await user.page.locator('dialog code').allTextContents();
  await user.button('Close').click();
  return {
    libvirt: texts.find((text) => text.startsWith('<disk')),
    libvirt_commandline: texts.find((text) => text.startsWith('<qemu:')),
    libvirt_setup: texts.find((text) => !text.startsWith('<')),
    ledger: ledgerCommand(name, id),
  };
}

beforeAll(async () => {
  machines = await TestMachines.start('plain-hosts');
  libvirt = new Libvirtd();
  await Promise.all([machines.formCluster(lightCloud, ['--only', 'storage']), libvirt.start()]);
  await machines.get('m1').pileus(['address', 'set', machines.sharedAddress]);
  const file = makeLedgerDisk(machines.folder);
  const user = await DashboardUser.before({ info: await machines.get('m2').info() });
  await user.logIn();
  const nbd = await exportInDashboard(user, 'nbd', file, /^NBD/);
  const libiscsi = await exportInDashboard(user, 'libiscsi', file, /^iSCSI/);
  await user.close();
  const [tls, openiscsi, nbdClient, spare] = await Promise.all([
    exportVolume('tls', file, { tls: true }),
    exportVolume('openiscsi', file, { iscsi: true }),
    exportVolume('nbdclient', file, { tls: true }),
    exportVolume('spare', file, { iscsi: true }),
  ]);
  spareTarget = spare.uri;
  await libvirt.sh(`${tls.libvirt_setup}\n${libiscsi.libvirt_setup}`);
  // As the guide says, an older libvirt gets the other element for NBD.
  const [major = 0, minor = 0] = (await runOk('virsh', ['--version'])).split('.').map(Number);
  const hasReconnect = major * 100 + minor >= 902;
  const disks = hasReconnect ? [nbd, tls, libiscsi] : [libiscsi];
  const commandLines = `${nbd.libvirt_commandline}${tls.libvirt_commandline}`;
  readConsole = await startLedgerGuest(libvirt, {
    devices: disks.map((disk, at) => disk.libvirt?.replace('vdb', `vd${'bcd'[at]}`)).join('\n'),
    extensions: hasReconnect ? '' : commandLines.replace(/<\/qemu:commandline><[^>]+>/, ''),
    job: [
      `{\n${nbdClient.nbd_client}`,
      'mkdir /mnt && mount -t ext4 /dev/nbd0 /mnt && umount /mnt && echo nbd-client mounted',
      'nbd-client -d /dev/nbd0\n} &',
      ...[nbd, tls, libiscsi].map(({ ledger }) => ledger),
      `iscsid\n${openiscsi.iscsiadm}\nledger openiscsi /dev/sda`,
    ].join('\n'),
  });
}, 900_000);

afterAll(async () => {
  await Promise.all([machines?.remove(), libvirt?.remove()]);
});

beforeEach(() => {
  onTestFailed(() => {
    const lines = readConsole().replace(/^\w+ committed .*\r?\n/gm, '');
    console.log(`${lines}\ncommitted: ${ledgers.map(committed)}\nlogs: ${machines.keepLogs()}`);
  });
});

const committed = (name: string): number =>
  Number(
    [...readConsole().matchAll(new RegExp(`^${name} committed (\\d+)\\.`, 'gm'))].at(-1)?.[1] ?? 0,
  );

async function allCommitMore(): Promise<void> {
  const before = ledgers.map(committed);
  const stalled = () => ledgers.filter((name, at) => committed(name) < (before[at] ?? 0) + 5);
  await until(() => expect(stalled()).toEqual([]), slowly);
  expect(readConsole()).not.toMatch(/^\w+ failed|I\/O error/m);
}

/** It also holds the volumes, which are opened where their clients connect. */
async function addressHolder(): Promise<TestMachine> {
  for (const machine of machines.all.filter(({ isOn }) => isOn))
    if ((await machine.sh('ip address show eth0')).includes(`${machines.sharedAddress}/`))
      return machine;
  throw new Error('No member holds the address');
}

/** Clients whose requests have arrived send nothing more, so only the cluster can wake them. */
async function freezeWithRequests(holder: TestMachine): Promise<void> {
  holder.freeze();
  await until(async () =>
    expect(await holder.sh('ss -Htn sport = :8088')).toMatch(/^ESTAB +[1-9]/m),
  );
}

test('the snippets connect libvirt, open-iscsi and nbd-client', async () => {
  await allCommitMore();
  await until(() => expect(readConsole()).toContain('nbd-client mounted'), { timeoutMs: 30_000 });
});

test('the guest continues when the holder loses power, and a target keeps its identity', async () => {
  const identify = () => runOk('iscsi-inq', ['--evpd=1', '--pagecode=131', spareTarget]);
  const [identity, holder] = [await identify(), await addressHolder()];
  for (const volume of ledgers)
    expect((await call(dataFolder(holder.data), 'volume-show', { volume })).holder).toBe(
      holder.name,
    );
  await freezeWithRequests(holder);
  await holder.powerOff();
  const failedMs = performance.now();
  await allCommitMore();
  console.log(
    `all ledgers had 5 more commits after ${Math.round(performance.now() - failedMs)} ms`,
  );
  expect(await identify()).toBe(identity);
  const discovered = await runOk('iscsi-ls', [`iscsi://${new URL(spareTarget).host}`]);
  expect(discovered.split(`Portal:${machines.sharedAddress}:`)).toHaveLength(4);
  await holder.boot();
});

test('a write that a frozen target has received is not applied when it wakes', async () => {
  await until(async () => {
    const { machines: all = [] } = await machines.get('m1').status();
    expect(all.map(({ state }) => state)).toEqual(['up', 'up', 'up']);
  }, slowly);
  const holder = await addressHolder();
  const old = openSession(spareTarget.replace(machines.sharedAddress, holder.address));
  await old.write('-P 1 0 4k');
  await freezeWithRequests(holder);
  old.begin('write -P 2 0 4k');
  await until(async () =>
    expect(await holder.sh(`ss -Htn src ${holder.address}:8097`)).toMatch(/^ESTAB +\d{4}/m),
  );
  old.kill();
  await allCommitMore();
  await io(spareTarget, 'write -P 3 0 4k');
  holder.thaw();
  await until(async () => expect(await holder.sh(`ss -Htn src ${holder.address}:8097`)).toBe(''));
  await allCommitMore();
  expect(await io(spareTarget, 'read -P 3 0 4k')).toContain('read 4096/4096');
});

test('no committed transaction is lost', async () => {
  const reported = ledgers.map(committed);
  await libvirt.virsh('destroy', 'ledgers');
  for (const [at, name] of ledgers.entries()) {
    const [integrity, count, last] = await readLedger(addresses.get(name) ?? '', machines.folder);
    expect([name, integrity, count]).toEqual([name, 'ok', last]);
    expect(Number(last)).toBeGreaterThanOrEqual(reported[at] ?? Infinity);
  }
});
