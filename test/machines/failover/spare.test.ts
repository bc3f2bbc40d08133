/** Two members, run by an ordinary user: the spare continues after the first machine is lost. */
// @covers failover/election
// @needs root namespaces procps failover

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, runOk } from '../../support/cloud.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('spare', { count: 2 });

test('the spare has every change, and takes over with --accept-loss', async () => {
  const { folder, all } = trial.machines;
  const [first, spare] = [trial.machines.get('m1'), trial.machines.get('m2')];
  const settings = { ...lightCloud, control: { failover: true } };
  const program = join(folder, 'as-nobody');
  const command = `setpriv --reuid=nobody --regid=nogroup --clear-groups ${launcher}`;
  fs.writeFileSync(program, `#!/bin/sh\nHOME=${folder} exec ${command} "$@"\n`, { mode: 0o755 });
  first.writeSettings(settings);
  await runOk('chown', ['-R', 'nobody', folder]);
  for (const machine of all) machine.program = program;
  await trial.machines.formCluster(settings, ['--only', 'storage']);
  await trial.logIn();
  expect(await failoverOf(spare)).toMatchObject({ database: 'managed', automatic: false });
  expect(await trial.write(spare)).toBe(201);
  await first.powerOff();
  await until(
    () => failoverOf(spare),
    ({ pending }) => pending.join().includes('quorum'),
  );
  console.log(await spare.pileus(['recover', '--accept-loss']));
  expect(await trial.write(spare)).toBe(201);
  await trial.expectNoLoss(spare);
});
