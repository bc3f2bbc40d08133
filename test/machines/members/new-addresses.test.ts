/** Members of a storage-only cluster get new addresses. The tests run in order. */
// @covers membership/members/addresses
// @needs root namespaces procps

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { dataFolder } from '#membership/folder/data-folder';
import { parseToken } from '#membership/nodes/join-tokens';
import { call } from '#server/operator/client';
import { lightCloud } from '../../support/light-clouds.ts';
import { shellOf } from '../../support/machines/machine-shell.ts';
import { addressBeside, moveMembers } from '../../support/machines/move-machines.ts';
import { followAdvice } from '../../support/printed-advice.ts';
import { untilHealthy } from '../failover/cluster-state.ts';
import { Trial } from '../failover/trial.ts';

const trial = new Trial('new-addresses');
const m = (number: number) => trial.machines.get(`m${number}`);
const ringOf = (number: number) => loadMap(dataFolder(m(number).data))?.ring;
const placement = () =>
  Array.from({ length: ringOf(1)?.partitionCount ?? 0 }, (_, at) =>
    ringOf(1)
      ?.primaries(at)
      .map(({ id }) => id),
  );
let firstPlacement: ReturnType<typeof placement>;
let volume: string;

/** Everything that names a member has its address, and no replica has moved. */
async function expectFollowed(): Promise<void> {
  const { all } = trial.machines;
  const addresses = all.map(({ address }) => address);
  await untilHealthy(all);
  await until(() =>
    expect(new Set(ringOf(1)?.devices.map((device) => device?.ip))).toEqual(new Set(addresses)),
  );
  expect(placement()).toEqual(firstPlacement);
  for (const machine of all) {
    expect(await trial.object(machine, 'first')).toBe('kept');
    expect(await trial.write(machine)).toBe(201);
    expect(fs.readFileSync(join(machine.data, 'openrc'), 'utf8')).toContain(
      `http://${machine.address}:8082`,
    );
  }
  await trial.expectNoLoss(m(1));
  const folder = dataFolder(m(1).data);
  expect((await call(folder, 'node-list')).map(({ host }) => host)).toEqual(addresses);
  expect(addresses).toContain(parseToken((await call(folder, 'member-invite')).token).host);
  const { nbd } = JSON.parse(await m(1).pileus(['volume', 'show', volume, '--json']));
  expect(addresses).toContain(new URL(nbd).hostname);
}

test('a cluster forms', async () => {
  await trial.machines.formCluster(lightCloud, ['--only', 'storage']);
  await trial.logIn();
  await trial.object(m(1), 'first', 'kept');
  const create = ['volume', 'create', '--name', 'disk', '--size', '1GiB', '--export', '--json'];
  volume = JSON.parse(await m(1).pileus(create)).id;
  firstPlacement = placement();
  await expectFollowed();
});

test('one member moves while the others serve', async () => {
  const address = addressBeside(m(3), 23);
  await expect(m(3).pileus(['up', '--host', address])).rejects.toThrow('To move it, run');
  await trial.during('a move', m(2), async () => {
    await m(3).pileus(['down']);
    await m(3).setAddress(address);
    await expect(m(3).pileus(['up'])).rejects.toThrow('up --host ADDRESS');
    await expect(m(3).pileus(['up', '--host', '127.0.0.1'])).rejects.toThrow('cannot reach');
    expect(await trial.object(m(2), 'meanwhile', 'written')).toBe('written');
    await m(3).pileus(['up', '--host', address]);
  });
  await expectFollowed();
});

test('all members move, each to the address of another, and find each other', async () => {
  await moveMembers([
    [m(3), m(1).address],
    [m(2), m(3).address],
    [m(1), m(2).address],
  ]);
  await expectFollowed();
});

test('without multicast, the printed command tells a member where another is', async () => {
  const { all } = trial.machines;
  for (const { data } of all)
    fs.writeFileSync(join(data, 'settings.local.yaml'), 'cloud: { memberDiscovery: false }\n');
  const printed = await moveMembers(all.map((one, at) => [one, addressBeside(one, 41 + at)]));
  const { problems } = await m(2).status();
  await expect(m(2).pileus(['node', 'find', addressBeside(m(2), 50)])).rejects.toThrow('No other');
  const values = { ADDRESS: m(1).address };
  const follow = (output: string, at: number) =>
    followAdvice('find-member', output, shellOf(trial.machines, m(at)), { values });
  expect(await follow(problems.join('\n'), 2)).toContain('Found member m1');
  await follow(printed[2] ?? '', 3);
  await expectFollowed();
});

test('members that are known by names find each other when all names lead elsewhere', async () => {
  const { all } = trial.machines;
  const hosts = join(trial.machines.folder, 'hosts');
  const startAll = async (args: (name: string) => string[]) => {
    const lines = all.map(({ name, address }) => `${address} ${name}.pods.test\n`);
    fs.writeFileSync(hosts, `127.0.0.1 localhost\n${lines.join('')}`);
    await Promise.all(all.map((machine) => machine.pileus(['up', ...args(machine.name)])));
  };
  await Promise.all(all.map((machine) => machine.pileus(['down'])));
  for (const machine of all) await machine.sh(`touch ${hosts}; mount --bind ${hosts} /etc/hosts`);
  await startAll((name) => ['--host', `${name}.pods.test`]);
  await until(() =>
    expect(ringOf(1)?.devices.every((one) => one?.ip.endsWith('.test'))).toBe(true),
  );
  // The first member keeps running, so it must resolve the others' names again.
  for (const [at, machine] of [m(2), m(3)].entries()) {
    await machine.pileus(['down']);
    await machine.setAddress(addressBeside(machine, 61 + at));
  }
  await startAll(() => []);
  await untilHealthy(all);
  expect(await trial.object(m(1), 'by-name', 'stored')).toBe('stored');
});
