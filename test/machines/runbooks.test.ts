/** docs/operator/runbooks.md as printed. Each runbook starts and ends with a healthy cluster. */
// @covers membership/advice docs/operator/runbooks.md
// @needs root namespaces procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { snapshot, untilWitnessed } from '../support/machines/machine-snapshot.ts';
import { addressBeside } from '../support/machines/move-machines.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { Runbook, readRunbooks } from './runbooks/runbook.ts';
import { StockedCluster } from './runbooks/stocked-cluster.ts';

interface Scene extends Readonly<Record<'m1' | 'm2' | 'm3', TestMachine>> {
  readonly book: Runbook;
  readonly cluster: StockedCluster;
}

const scenarios: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async 'Replace a disk'({ book, cluster, m2 }) {
    failDisk(book, m2, 0);
    await cluster.write();
    await book.expectStatus(m2);
    expect(await book.run()).toContain(`${book.values.get('d3')} is refilled`);
    expect(JSON.stringify(await m2.status())).not.toContain('went back');
  },

  async 'Replace a machine'({ book, cluster, m1, m2 }) {
    await makeController(m1);
    await destroy(m1);
    await book.expectStatus(m2);
    await cluster.write();
    await book.run();
    await cluster.takeKeys(m2);
    await m1.powerOn();
    await book.run();
  },

  async 'Two failures at once'({ book, cluster, m1, m2, m3 }) {
    await makeController(m1);
    await cluster.untilReplicated();
    failDisk(book, m2, 1);
    await destroy(m1);
    await book.expectStatus(m3);
    expect(await book.run()).toContain('Nothing was changed');
    expect(await book.run()).toContain('Removed m1, ');
    await cluster.expectData();
    await cluster.write();
    await m1.powerOn();
    await book.run();
  },

  async 'A lost majority'({ book, cluster, m1, m2, m3 }) {
    await makeController(m1);
    await cluster.untilReplicated();
    // The survivor restarts too, so it has no witness and no clock to compare with.
    await Promise.all([destroy(m1), destroy(m2), m3.powerOff()]);
    await m3.boot();
    await book.expectStatus(m3);
    expect(await book.run()).toContain('Nothing was changed');
    expect(await book.run()).toMatch(/Removed (m1, m2|m2, m1)/);
    await cluster.expectData();
    await cluster.write();
    for (const machine of [m1, m2]) await machine.powerOn();
    await book.run();
  },

  async 'A restored VM'({ book, cluster, m1, m2, m3 }) {
    const restore = await snapshot(m3);
    await untilWitnessed(m3, m2, () => cluster.write());
    await m3.powerOff();
    await restore();
    await m3.powerOn();
    await book.run();
    await book.expectStatus(m2);
    await cluster.expectData();
    await cluster.expectHealthy();

    await cluster.untilReplicated();
    await Promise.all([destroy(m1), m3.powerOff()]);
    await restore();
    await m3.boot();
    await book.expectStatus(m2);
    await book.run();
    await cluster.expectData();
    await m1.powerOn();
    await cluster.machines.join(m1, await m2.pileus(['invite']));
  },

  async 'A new network'({ book, cluster, m1, m2 }) {
    const { all, testAddress } = cluster.machines;
    await book.run();
    // The upper half of the test's network contains none of the former addresses.
    for (const [at, machine] of all.entries()) {
      machine.address = addressBeside(machine, 131 + at);
      book.values.set(`10.0.1.${at + 1}`, machine.address);
      await machine.sh(`ip -4 address flush dev eth0
        ip address add ${machine.address}/25 dev eth0; ip route add ${testAddress} dev eth0`);
    }
    cluster.address = addressBeside(m1, 200);
    book.values.set('10.0.1.100', cluster.address);
    await book.run();
    await book.expectStatus(m2);
    await book.run();
    await book.run();
    await cluster.expectHealthy();
    const nodes = await m2.pileus(['node', 'list']);
    for (const { name, address } of all)
      expect(nodes).toMatch(new RegExp(`^${name} +${address}:`, 'm'));
  },
};

const makeController = (machine: TestMachine) =>
  machine.pileus(['failover', 'switchover', '--to', machine.name]);

async function destroy(machine: TestMachine): Promise<void> {
  await machine.powerOff();
  machine.wipe();
}

/** The disk vanishes from its mount point. It is the page's d3, and /disks/e is an empty one. */
function failDisk(book: Runbook, { data, disks }: TestMachine, at: number): void {
  const mountPoint = disks[at]?.mountPoint ?? '';
  const devices = join(data, 'devices');
  const isOnDisk = (name: string) => fs.readlinkSync(join(devices, name)) === mountPoint;
  book.values.set('d3', fs.readdirSync(devices).find(isOnDisk) ?? '');
  book.values.set('/disks/e', fs.mkdtempSync(`${mountPoint}-new-`));
  fs.renameSync(mountPoint, fs.mkdtempSync(`${mountPoint}-failed-`));
  fs.mkdirSync(mountPoint);
}

const runbooks = readRunbooks();
let shared: StockedCluster | undefined;
afterAll(() => shared?.machines.remove());

test('every runbook of the page has a scenario', () => {
  expect([...runbooks.keys()]).toEqual(['', ...Object.keys(scenarios)]);
  expect(runbooks.get('')).toEqual([]);
});

for (const [title, scenario] of Object.entries(scenarios))
  test(title, async ({ onTestFailed }) => {
    const isNew = shared === undefined;
    shared ??= new StockedCluster(await TestMachines.start('runbooks'));
    const [cluster, { machines }] = [shared, shared];
    // The next runbook then forms a cluster of its own.
    onTestFailed(async ({ task }) => {
      console.log(`${title}: ${task.result?.errors?.[0]?.stack}\nLogs: ${machines.keepLogs()}`);
      shared = undefined;
      await machines.remove();
    });
    if (isNew) await cluster.form();
    await cluster.write();
    const book = new Runbook(runbooks.get(title) ?? [], machines);
    const [m1, m2, m3] = [machines.get('m1'), machines.get('m2'), machines.get('m3')];
    await scenario({ book, cluster, m1, m2, m3 });
    expect(book.rest, 'blocks that were not run').toEqual([]);
    await cluster.expectHealthy();
    await cluster.expectData();
  });
