/** Failover on three machines that run no database daemon. */
// @covers failover/ring-log failover/election
// @needs root namespaces procps

import { expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { lightCloud } from '../../support/light-clouds.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { testDisasters } from './disasters.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('recover');

const replaced = (lost: TestMachine, witness: TestMachine) =>
  until(
    () => failoverOf(witness),
    ({ controller, serving }) => serving && controller !== lost.name,
  );

test('the cluster runs no daemon, and a living controller needs no recovery', async () => {
  await trial.machines.formCluster(lightCloud, ['--only', 'storage']);
  await trial.logIn();
  const names = trial.machines.all.flatMap((one) => one.usage().map(({ name }) => name));
  expect(names.join()).not.toMatch(/etcd|postgres|python|patroni/);
  await expect(trial.machines.get('m2').pileus(['recover'])).rejects.toThrow('nothing to recover');
});

test.each([
  ['powerOff', 'boot'],
  ['freeze', 'thaw'],
] as const)(
  'after %s another member takes over, and the old controller returns as a member',
  async (fault, repair) => {
    const { controller, witness } = await trial.settled();
    await trial.during(fault, witness, async () => {
      await controller[fault]();
      const successor = await replaced(controller, witness);
      await controller[repair]();
      await until(
        () => failoverOf(controller),
        (now) => now.controller === successor.controller && now.term === successor.term,
      );
    });
  },
);

test('recover, as in scripts for earlier releases, still succeeds after a takeover', async () => {
  const { controller, witness, third } = await trial.settled();
  await controller.powerOff();
  const other = (await replaced(controller, witness)).controller === witness.name ? third : witness;
  expect(await other.pileus(['recover'])).toContain(`${other.name} is the controller`);
  await controller.boot();
});

test('with a broken link the address has one holder, and all members serve and agree', async () => {
  const { controller, witness } = await trial.settled();
  const { all, sharedAddress } = trial.machines;
  await controller.pileus(['address', 'set', sharedAddress]);
  await controller.cut('both', [witness]);
  for (const member of all) {
    const { machines, problems } = await until(
      () => member.status(),
      (status) => status.problems.join().includes('network link between'),
    );
    expect(machines.filter(({ state }) => state === 'down')).toEqual([]);
    expect(problems.join()).not.toMatch(/node remove|pileus recover|does not respond/);
    expect((await fetch(`http://${member.address}:8089/health/serving`)).status).toBe(200);
    expect(await trial.write(member)).toBe(201);
  }
  const shown = await Promise.all(all.map((member) => member.sh('ip address show eth0')));
  expect(shown.filter((text) => text.includes(`${sharedAddress}/`))).toHaveLength(1);
  await controller.heal();
  await controller.pileus(['address', 'unset']);
});

testDisasters(trial);
