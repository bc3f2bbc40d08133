/** A rotation of the cluster's CA gives the managed database a new CA. The tests run in order. */
// @covers failover/managed failover/database
// @needs root namespaces procps failover curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { loadRecord } from '#membership/record/cluster-record';
import { call } from '#server/operator/client';
import { parsePlan } from '../../../failover/managed/plan.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { S3Client } from '../../support/s3-client.ts';
import { say } from './cluster-state.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('database-ca');
const first = () => trial.machines.get('m1');
const planOf = ({ data }: TestMachine) =>
  parsePlan(loadRecord(dataFolder(data)).committed.value.values.database);

/** Copies a member's current certificate of the database's CA. Returns its path without suffix. */
function keepCertificate({ data }: TestMachine, name: string): string {
  const kept = join(data, '..', name);
  for (const kind of ['pem', 'key'])
    fs.copyFileSync(join(data, `state/pg/member.${kind}`), `${kept}.${kind}`);
  return kept;
}

async function postgresAdmits({ address }: TestMachine, kept: string): Promise<boolean> {
  const target = `host=${address} port=8084 user=postgres sslcert=${kept}.pem sslkey=${kept}.key`;
  return (await first().run(['psql', '-w', '-c', 'select 1', target])).code === 0;
}

/** Expects PostgreSQL, Patroni and both ports of etcd on all members to give the same answer. */
async function expectAdmitted(kept: string, isAdmitted: boolean): Promise<void> {
  for (const machine of trial.machines.all) {
    const tls = ['--cacert', join(machine.data, 'state/pg/ca.pem')];
    const curl = [
      'curl',
      '-sf',
      '--http1.1',
      ...tls,
      '--cert',
      `${kept}.pem`,
      '--key',
      `${kept}.key`,
    ];
    const answers = [await postgresAdmits(machine, kept)];
    for (const path of ['8085/patroni', '8086/version', '8091/version'])
      answers.push((await first().run([...curl, `https://${machine.address}:${path}`])).code === 0);
    expect(answers, machine.name).toEqual(Array(4).fill(isAdmitted));
  }
}

/** Repeats `step` until `work` ends. */
async function repeatDuring(work: Promise<unknown>, step: () => Promise<unknown>): Promise<void> {
  let hasEnded = false;
  void Promise.allSettled([work]).then(() => {
    hasEnded = true;
  });
  for (; !hasEnded; await sleep(500)) await step();
}

test('a rotation loses no write, and the engines refuse the old certificate', async () => {
  await trial.machines.formCluster(lightCloud);
  await trial.logIn();
  const { controller, witness } = await trial.settled();
  expect(await trial.write(witness)).toBe(201);
  const old = keepCertificate(witness, 'old');
  await expectAdmitted(old, true);
  const { generation } = planOf(controller);
  const s3 = new S3Client(`http://${witness.address}:8081`, (await witness.info()).s3);
  onTestFinished(() => s3.close());
  await s3.send({ method: 'PUT', path: '/kept' });
  say('the rotation starts');
  const rotation = witness.pileus(['ca', 'rotate']);
  const statuses = new Set<number>();
  let slowestMs = 0;
  const [printed] = await Promise.all([
    rotation,
    repeatDuring(rotation, async () => statuses.add(await trial.write(controller))),
    repeatDuring(rotation, async () => {
      const beganMs = performance.now();
      const { status } = await s3.send({ method: 'PUT', path: '/kept/object', body: 'text' });
      expect.soft(status).toBe(200);
      slowestMs = Math.max(slowestMs, performance.now() - beganMs);
    }),
  ]);
  say(
    `the rotation has ended: statuses ${[...statuses]}, slowest object ${Math.round(slowestMs)} ms`,
  );
  expect(printed).toContain('users must log in again');
  expect.soft([...statuses]).not.toContain(500);
  await trial.settled();
  expect(planOf(witness)).toMatchObject({ generation, rotation: 1 });
  await expectAdmitted(old, false);
  await expectAdmitted(keepCertificate(witness, 'new'), true);
  await until(async () => (await trial.write(witness)) === 401);
  await trial.logIn();
  await trial.expectNoLoss(witness);
  expect((await failoverOf(witness)).automatic).toBe(true);
});

test('the others fail over and finish if the controller dies with the new plan', async () => {
  const { controller, witness } = await trial.settled();
  const old = keepCertificate(witness, 'second');
  expect(await trial.write(witness)).toBe(201);
  const folder = dataFolder(witness.data);
  await call(folder, 'ca-rotate', {});
  await until(() => planOf(controller).rotation === 2);
  await controller.powerOff();
  say(`${controller.name} is off`);
  await until(
    () => failoverOf(witness),
    (now) => now.serving && now.controller !== controller.name,
  );
  say('another member serves');
  await trial.expectNoLoss(witness);
  expect(await trial.write(witness)).toBe(201);
  await controller.boot();
  await until(async () => (await call(folder, 'ca-show', {})).phase === null);
  await trial.settled();
  say('the second rotation has ended');
  await expectAdmitted(old, false);
  await expectAdmitted(keepCertificate(witness, 'third'), true);
  await trial.logIn();
  await trial.expectNoLoss(controller);
});

test('two members lock out the third after its removal', async () => {
  const { controller, witness, third } = await trial.settled();
  const [removed, other] = third === first() ? [witness, third] : [third, witness];
  const old = keepCertificate(removed, 'removed');
  await removed.powerOff();
  await until(async () =>
    (await call(dataFolder(controller.data), 'node-list')).some(({ joined }) => !joined),
  );
  await controller.pileus(['node', 'remove', removed.name, '--keep-secrets']);
  expect(await postgresAdmits(controller, old)).toBe(true);
  say(`${removed.name} is removed`);
  await controller.pileus(['ca', 'rotate']);
  say('the third rotation has ended');
  const current = keepCertificate(controller, 'current');
  for (const machine of [controller, other]) {
    await until(() => postgresAdmits(machine, current));
    expect(await postgresAdmits(machine, old)).toBe(false);
  }
  await trial.logIn();
  await trial.expectNoLoss(other);
});
