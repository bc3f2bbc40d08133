/** Automatic failover with PostgreSQL, Patroni and etcd. Prints each pause of the API. */
// @covers failover/managed failover/database
// @alone
// @needs root namespaces procps failover nftables curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { lightCloud } from '../../support/light-clouds.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { testDisasters } from './disasters.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('failover');
/** The deadline of docs/operator/machines.md. */
const pauseMax = 40;

test('failover is armed when the third join returns', async () => {
  await trial.machines.formCluster(lightCloud);
  await trial.logIn();
  expect(await failoverOf(trial.machines.get('m3'))).toMatchObject({
    database: 'managed',
    automatic: true,
  });
});

test('the engines refuse certificates of the cluster CA, which compute hosts have', async () => {
  const { data, address } = trial.machines.get('m1');
  const from = trial.machines.get('m2');
  const admitted = async (name: string) => {
    const [cert, key, ca] = [
      `${data}/${name}.pem`,
      `${data}/${name}.key`,
      `${data}/state/pg/ca.pem`,
    ];
    const curl = (path: string) =>
      `curl -sf --http1.1 --cacert ${ca} --cert ${cert} --key ${key} https://${address}:${path}`;
    const psql = `psql -w -c 'select 1' 'host=${address} port=8084 user=postgres sslcert=${cert} sslkey=${key}'`;
    const commands = [psql, curl('8085/patroni'), curl('8086/version'), curl('8091/version')];
    return Promise.all(
      commands.map(async (line) => (await from.run(['sh', '-c', line])).code === 0),
    );
  };
  expect(await admitted('state/pg/member')).toEqual([true, true, true, true]);
  expect(await admitted('secrets/member')).toEqual([false, false, false, false]);
});

type Step = (machine: TestMachine) => unknown;
const signal =
  (name: string, what: string): Step =>
  (machine) =>
    machine.sh(`kill -${what} $(cut -d' ' -f1 ${machine.data}/run/${name}.pid)`);

test.each<[string, Step, Step]>([
  ['freezes', (one) => one.freeze(), (one) => one.thaw()],
  ['is cut off', (one) => one.cut(), (one) => one.heal()],
  ['receives nothing', (one) => one.cut('inbound'), (one) => one.heal()],
  ['sends nothing', (one) => one.cut('outbound'), (one) => one.heal()],
  ['has a hung Patroni', signal('patroni', 'STOP'), signal('patroni', 'CONT')],
  ['has a hung data plane', signal('data-plane', 'STOP'), signal('data-plane', 'CONT')],
  ['is stopped', (one) => one.pileus(['down']), (one) => one.pileus(['up'])],
])('the controller %s', async (what, fault, repair) => {
  const { controller, witness } = await trial.settled();
  const pause = await trial.during(what, witness, async () => {
    await fault(controller);
    await until(
      () => failoverOf(witness),
      (now) => now.serving && now.controller !== controller.name,
    );
    await repair(controller);
    await trial.settled();
  });
  expect.soft(pause).toBeLessThan(pauseMax);
});

test('a switchover moves the controller, and is not mistaken for a restore', async () => {
  const { witness, third } = await trial.settled();
  await trial.during('switchover', witness, () =>
    witness.pileus(['failover', 'switchover', '--to', third.name]),
  );
  expect((await failoverOf(witness)).controller).toBe(third.name);
  for (const { data } of trial.machines.all)
    expect(fs.readFileSync(join(data, 'log/pileus.log'), 'utf8')).not.toContain(
      'the database was restored',
    );
});

test('all machines lose power', async () => {
  const { witness } = await trial.settled();
  await trial.during('power loss of all', witness, async () => {
    await Promise.all(trial.machines.all.map((one) => one.powerOff()));
    await Promise.all(trial.machines.all.map((one) => one.boot()));
  });
});

test('a member that has lost its replica gets another', async () => {
  const { witness } = await trial.settled();
  await witness.powerOff();
  fs.rmSync(join(witness.data, 'state/pg'), { recursive: true });
  await witness.boot();
  await trial.settled();
  expect((await failoverOf(witness)).automatic).toBe(true);
});

test('a controller that has lost its disks is replaced', async () => {
  const { controller, witness } = await trial.settled();
  await trial.during('disks lost', witness, () => controller.powerOff());
  await witness.pileus(['node', 'remove', controller.name, '--keep-secrets']);
  await trial.replace(controller, witness);
  expect((await failoverOf(controller)).automatic).toBe(true);
  await trial.expectNoLoss(controller);
});

testDisasters(trial);
