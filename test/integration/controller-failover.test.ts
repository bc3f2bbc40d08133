/** Three members with PostgreSQL, Patroni and etcd lose the controller's machine. */
// @needs root failover namespaces procps

import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { failoverOf, Trial } from '../machines/failover/trial.ts';
import { lightCloud } from '../support/light-clouds.ts';

const trial = new Trial('failover');

test('another controller is elected, and has every acknowledged write', async () => {
  await trial.machines.formCluster(lightCloud);
  await trial.logIn();
  const { controller, witness, third } = await trial.settled();
  expect(await failoverOf(witness)).toMatchObject({ database: 'managed', automatic: true });
  expect(await trial.object(controller, 'before', 'old')).toBe('old');
  expect(await trial.write(controller)).toBe(201);

  await controller.powerOff();
  for (const survivor of [witness, third])
    await until(
      () => failoverOf(survivor),
      (now) => now.serving && [witness.name, third.name].includes(now.controller ?? ''),
    );

  for (const survivor of [witness, third]) {
    expect(await trial.write(survivor)).toBe(201);
    await trial.expectNoLoss(survivor);
    expect(await trial.object(survivor, 'before')).toBe('old');
  }
  expect(await trial.object(witness, 'after', 'new')).toBe('new');
  expect(await trial.object(third, 'after')).toBe('new');
});
