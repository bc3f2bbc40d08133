/** OVN's Raft clusters with real daemons: growth, lost members, a lost majority and terms. */
// @covers cloud/network/host hosts/members
// @needs root networks

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet, systemRandom } from '#common';
import { until } from '#common/testing/until';
import { OvnCentral } from '../../cloud/network/host/central.ts';
import { run, succeeds } from '../../cloud/network/host/commands.ts';
import { RaftCluster } from '../../cloud/network/host/members/raft-cluster.ts';
import { type RaftChange, RaftMember } from '../../cloud/network/host/members/raft-member.ts';
import { fencedByTerm } from '../../cloud/network/ovn/term-fence.ts';
import { OvsdbClient } from '../../cloud/network/ovsdb/client.ts';
import { scratchFolder } from '../support/cloud.ts';

const root = scratchFolder('raft');
const common = { clock: systemClock, random: systemRandom, log: silentLogger };
const subnet = `127.${1 + systemRandom.below(250)}.61`;
const members = new Map<string, RaftMember>();
const centralOf = (name: string) => new OvnCentral(join(root, name), systemClock, systemRandom);
const nbctl = (name: string, ...args: string[]) =>
  run('ovn-nbctl', [`--db=unix:${centralOf(name).socket}`, '--no-leader-only', ...args]);

function add(hostname: string): void {
  members.set(hostname, new RaftMember({ ...common, hostname, folder: join(root, hostname) }));
}

async function destroy(name: string): Promise<void> {
  await members.get(name)?.stop();
  members.delete(name);
  fs.rmSync(join(root, name), { recursive: true, force: true });
}

/** Runs a controller until exactly these members form both clusters. */
async function converge(
  self: string,
  term: number,
  voters: readonly string[],
  rotations = 0,
): Promise<void> {
  const cluster = new RaftCluster({
    ...common,
    self,
    term,
    caRotations: () => rotations,
    members: async () =>
      [...members.keys()].map((name) => ({ name, ip: `${subnet}.${name}`, portBase: 23_900 })),
    session: (name) => ({
      call: async (call, args) => {
        const member = members.get(name);
        const { database, server } = args as { database: string; server: string };
        if (call === 'ovn-kick') return await member?.kick(database, server);
        if (call === 'ovn-apply') return await member?.apply(args as RaftChange);
        return await (call === 'ovn-state' ? member?.state() : member?.authority());
      },
    }),
  });
  const look = async () => {
    cluster.wake();
    await cluster.check();
    const states = await Promise.all([...members.values()].map((member) => member.state()));
    const all = states.flatMap((state) => Object.values(state.status));
    const good = all.filter((one) => one.isConnected && one.servers.length === voters.length);
    const unstarted = states.filter((state) => !state.isSupervised);
    return { all, problems: [...cluster.problems, ...unstarted], good: good.length };
  };
  await until(look, ({ good, problems }) => good === 2 * voters.length && problems.length === 0);
}

afterAll(async () => {
  for (const name of [...members.keys()]) await destroy(name);
  fs.rmSync(root, { recursive: true });
});

test('the databases of one machine become clusters, and a second member only relays', async () => {
  await centralOf('1').ensure();
  await nbctl('1', '--wait=sb', 'ls-add', 'old');
  for (const name of ['1', '2']) add(name);
  await converge('1', 1, ['1']);
  const relay = [`unix:${centralOf('2').southSocket}`, 'OVN_Southbound'];
  expect(await succeeds('ovsdb-client', ['wait', ...relay, 'connected'])).toBe(true);
  expect(await run('ovsdb-client', ['dump', ...relay, 'Datapath_Binding'])).toContain('name=old');
  add('3');
  await converge('1', 1, ['1', '2', '3']);
  await nbctl('3', '--wait=sb', 'ls-add', 'new');
  expect(await nbctl('3', 'ls-list')).toContain('(old)');
});

test('a compute-only host keeps its restricted role at a follower', async () => {
  const socket = await centralOf('2').access.connect('host');
  const params = ['OVN_Southbound', { op: 'delete', table: 'Logical_Flow', where: [] }];
  socket.write(JSON.stringify({ id: 1, method: 'transact', params }));
  const answer = await new Promise((resolve) => socket.once('data', resolve));
  socket.destroy();
  expect(String(answer)).toContain('permission error');
});

test('an older term is refused, even if its replica is stale', async () => {
  const client = new OvsdbClient({
    ...common,
    net: systemNet,
    path: centralOf('2').socket,
    database: 'OVN_Northbound',
    tables: { NB_Global: ['external_ids'] },
    changed: () => {},
  });
  await until(async () => client.synced, Boolean);
  const insert = [{ op: 'insert', table: 'Logical_Switch', row: { name: 'late' } }];
  await fencedByTerm(client, 1).transact([]);
  const stale = new Map(client.rows('NB_Global'));
  await fencedByTerm(client, 2).transact([]);
  await expect(fencedByTerm(client, 1).transact(insert)).rejects.toMatchObject({
    code: 'stale-term',
  });
  client.rows = () => stale;
  await expect(fencedByTerm(client, 1).transact(insert)).rejects.toMatchObject({
    code: 'ovsdb-refused',
  });
  client.close();
  expect(await nbctl('1', 'ls-list')).not.toContain('late');
});

test('a wiped member joins again, and a removed one is replaced', async () => {
  await destroy('1');
  add('1');
  await converge('2', 2, ['1', '2', '3']);
  await destroy('3');
  add('4');
  await converge('2', 2, ['1', '2', '4']);
  expect(await nbctl('4', 'ls-list')).toContain('(new)');
});

test("after a rotation of the cluster's CA, the old certificates are refused", async () => {
  const kept = join(root, 'kept');
  fs.cpSync(join(root, '1'), kept, {
    recursive: true,
    filter: (path) => /\/1$|\.(pem|key)$/.test(path),
  });
  const admits = (name: string, client: string) =>
    succeeds('ovsdb-client', [
      ...['-p', join(client, 'server.key'), '-c', join(client, 'server.pem')],
      ...['-C', join(root, name, 'authority.pem'), '--timeout=5'],
      ...['list-dbs', `ssl:${subnet}.${name}:23912`],
    ]);
  const voters = ['1', '2', '4'];
  expect(await admits('4', kept)).toBe(true);
  await converge('2', 2, voters, 1);
  for (const name of voters)
    expect([await admits(name, kept), await admits(name, join(root, '1'))]).toEqual([false, true]);
  expect(await nbctl('4', 'ls-list')).toContain('(new)');
  const { plan } = (await members.get('1')?.state()) ?? {};
  await converge('2', 2, voters, 1);
  expect((await members.get('1')?.state())?.plan).toEqual(plan);
});

test('the survivor of a lost majority rebuilds the clusters', async () => {
  await destroy('1');
  await destroy('2');
  await converge('4', 3, ['4']);
  await nbctl('4', '--wait=sb', 'ls-add', 'after');
  expect(await nbctl('4', 'ls-list')).toContain('(old)');
});
