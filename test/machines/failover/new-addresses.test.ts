/** Members of a full cloud get new addresses: etcd, Patroni, PostgreSQL and OVN follow. */
// @covers failover/managed failover/database
// @needs root namespaces procps failover networks

import { expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { loadRecord } from '#membership/record/cluster-record';
import { call } from '#server/operator/client';
import { parsePlan } from '../../../failover/managed/plan.ts';
import { Keystone } from '../../support/keystone.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { addressBeside, moveMembers } from '../../support/machines/move-machines.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { say, untilHealthy } from './cluster-state.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('new-addresses');
const m = (number: number) => trial.machines.get(`m${number}`);

async function expectTunnels(machine: TestMachine): Promise<void> {
  const listed = async (command: string, field: string) =>
    new Set((await machine.sh(command)).match(new RegExp(`(?<= ${field} )[\\d.]+`, 'g')));
  const others = trial.machines.all.filter((other) => other !== machine);
  expect(await listed('ip -d link show type vxlan', 'local')).toEqual(new Set([machine.address]));
  expect(await listed('bridge fdb show', 'dst')).toEqual(new Set(others.map((one) => one.address)));
}

async function expectWhole(): Promise<void> {
  const { all } = trial.machines;
  const { controller } = await trial.settled();
  say(`the controller is ${controller.name}`);
  await untilHealthy(all);
  expect(await failoverOf(controller)).toMatchObject({ automatic: true });
  const folder = dataFolder(controller.data);
  const { etcd } = parsePlan(loadRecord(folder).committed.value.values.database);
  expect(etcd.map(({ url }) => new URL(url).hostname).sort()).toEqual(
    all.map(({ address }) => address).sort(),
  );
  await until(async () => {
    const { state, drift, hosts = [] } = await call(folder, 'network-status');
    expect([state, drift?.in_sync, hosts]).toEqual(['ready', true, []]);
  });
  for (const machine of all) {
    expect(await trial.write(machine)).toBe(201);
    await until(() => expectTunnels(machine));
  }
  await trial.expectNoLoss(controller);
}

test('three members form a full cloud', async () => {
  await trial.machines.formCluster({ ...lightCloud, network: {} });
  await trial.logIn();
  // OVN starts with the first router.
  const info = await m(1).info();
  const headers = {
    'x-auth-token': (await Keystone.open(info)).token,
    'content-type': 'application/json',
  };
  const body = JSON.stringify({ router: { name: 'first' } });
  const routers = `${info.endpoints.api}/network/v2.0/routers`;
  expect((await fetch(routers, { method: 'POST', headers, body })).status).toBe(201);
  await expectWhole();
});

test('all members move at once, and two of them swap their addresses', async () => {
  await moveMembers([
    [m(3), addressBeside(m(3), 23)],
    [m(2), m(1).address],
    [m(1), m(2).address],
  ]);
  await expectWhole();
});

test('the controller moves while the others take writes', async () => {
  const { controller, witness } = await trial.settled();
  await trial.during('a move', witness, () =>
    moveMembers([[controller, addressBeside(controller, 31)]]),
  );
  await expectWhole();
});
