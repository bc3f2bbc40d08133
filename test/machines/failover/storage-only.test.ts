/** `pileus recover` on three machines that run no database daemon. */
// @needs root namespaces procps

import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { lightCloud } from '../../support/light-clouds.ts';
import { testDisasters } from './disasters.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('recover');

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
      expect(await witness.pileus(['recover'])).toContain('No acknowledged change was lost');
      await controller[repair]();
      await until(
        () => failoverOf(controller),
        (now) => now.controller === witness.name,
      );
    });
  },
);

testDisasters(trial);
