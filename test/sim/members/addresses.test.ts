// @slow
import { expect, test } from 'vitest';
import { messageOf, pollUntil } from '#common';
import { whyNotJoined } from '#membership/members/joining/join-progress';
import { decodeRecord } from '#membership/record/cluster-record';
import { SimulationRun } from '../failover/scene.ts';
import { SimCluster } from './cluster.ts';
import { MemberDisk } from './member-disk.ts';
import { moveMachines } from './moves.ts';
import { applicationOf } from './operator.ts';

class ThreeMembers extends SimCluster {
  static async form(): Promise<ThreeMembers> {
    const cluster = new ThreeMembers(new SimulationRun({ seed: 1, days: 1 }));
    for (const application of [2, 3].map(applicationOf)) {
      const record = await cluster.run(cluster.get('m1').role.admit(application));
      const disk = new MemberDisk(application.id, decodeRecord(record, ''), cluster.scene.random);
      cluster.disks.set(application.name, disk);
      cluster.start(application.name);
    }
    await cluster.settle();
    return cluster;
  }

  get(name: string) {
    const member = this.processes.get(name);
    if (member === undefined) throw new Error(`${name} is not running`);
    return member;
  }

  async run<T>(work: Promise<T>): Promise<T> {
    await this.drive(work);
    expect([...this.scene.violations]).toEqual([]);
    return work;
  }

  async settle(): Promise<void> {
    const polling = { clock: this.scene.clock, everyMs: 500, limitMs: 60_000 };
    await this.run(pollUntil(polling, () => this.checks.findUnsettled() === undefined));
    expect(this.checks.findUnsettled()).toBeUndefined();
  }

  /** The hosts that a member has for all members. */
  hostsAt(name: string): string[] {
    return this.get(name)
      .core.mesh.list()
      .map(({ host }) => host)
      .sort();
  }
}

test('members that all move find each other, and no replica moves', async () => {
  const cluster = await ThreeMembers.form();
  const ringOf = () => cluster.get('m2').core.membership.map.ring;
  const before = ringOf();
  moveMachines(cluster, { m1: 'machine-2', m2: 'machine-1', m3: 'new' });
  await cluster.settle();
  const after = ringOf();
  expect(new Set(after.devices.map((device) => device?.ip))).toContain('new');
  for (let partition = 0; partition < after.partitionCount; partition++)
    expect(after.primaries(partition).map(({ id }) => id)).toEqual(
      before.primaries(partition).map(({ id }) => id),
    );
});

test('on a routed network, members that are told one address learn the others', async () => {
  const cluster = await ThreeMembers.form();
  cluster.network.link.hasMulticast = false;
  moveMachines(cluster, { m1: 'a', m2: 'b', m3: 'c' });
  await cluster.run(cluster.scene.clock.sleep(5_000));
  expect(cluster.get('m2').core.hasQuorum()).toBe(false);
  const find = (at: string, host: string) => cluster.run(cluster.get(at).exchange.find(host));
  expect(await find('m2', 'c')).toBe('m3');
  await cluster.run(cluster.scene.clock.sleep(5_000));
  // There is no controller yet, but the devices' connections have followed.
  expect(cluster.get('m2').core.membership.addresses).toContainEqual(
    expect.objectContaining({ name: 'm3', host: 'c' }),
  );
  expect(await find('m1', 'c')).toBe('m3');
  await cluster.settle();
  expect(cluster.hostsAt('m2')).toEqual(['a', 'b', 'c']);
});

test('a stated address is not adopted while the member answers at its old one', async () => {
  const cluster = await ThreeMembers.form();
  const original = cluster.get('m3');
  const { id } = original.core.mesh.self;
  const clone = cluster.network.transportOf({ name: 'clone', id, clock: original.clock });
  const socket = await cluster.run(
    clone.dial(cluster.get('m1').core.mesh.self, 'addresses-1', 999),
  );
  socket.write(`${JSON.stringify({ own: { host: 'clone', portBase: 8080 }, others: {} })}\n`);
  await cluster.run(cluster.scene.clock.sleep(5_000));
  expect(String(socket.read())).toContain('"own"');
  expect(cluster.hostsAt('m1')).toEqual(['machine-1', 'machine-2', 'machine-3']);
});

test('a peer replaces a dead member at its address, and has joined once it is refilled', async () => {
  const cluster = await ThreeMembers.form();
  const application = { ...applicationOf(3), id: 'e'.repeat(16), secret: 'peer' };
  const admit = (secret: string) =>
    cluster.run(
      cluster
        .get('m2')
        .role.admit({ ...application, secret })
        .catch(messageOf),
    );
  expect(await admit('peer')).toContain('Member m3 is still running');
  cluster.crash(cluster.get('m3'));
  await cluster.run(cluster.scene.clock.sleep(10_000));
  expect(await admit('token')).toContain('Member m3 already has the address');
  const record = decodeRecord(await cluster.run(cluster.get('m2').role.admit(application)), '');
  cluster.disks.set('m3', new MemberDisk(application.id, record, cluster.scene.random));
  cluster.start('m3');
  const seen = new Set<string | undefined>();
  const polling = { clock: cluster.scene.clock, everyMs: 50, limitMs: 60_000 };
  const { core, data } = cluster.get('m3');
  const hasJoined = () => seen.add(whyNotJoined(core, data.change)).has(undefined);
  await cluster.run(pollUntil(polling, hasJoined));
  expect([...seen]).toEqual(['it is not an active member', 'it is being refilled', undefined]);
  await cluster.settle();
});
