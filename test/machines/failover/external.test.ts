/** Three members on an operator's PostgreSQL. */
// @covers failover/external
// @needs root namespaces procps nftables postgresql

import * as fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { TestPostgres } from '../../../core/state/testing/postgres.ts';
import { lightCloud } from '../../support/light-clouds.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('lease');

test('the lease moves when its holder is isolated or stopped', async () => {
  const { machines } = trial;
  const server = TestPostgres.start();
  onTestFinished(() => server.remove());
  server.down();
  fs.appendFileSync(`${server.folder}/data/pg_hba.conf`, 'host all all samenet trust\n');
  server.up(`-c listen_addresses=${machines.testAddress}`);
  const url = `postgresql://pileus@${machines.testAddress}/postgres`;
  await machines.formCluster({ ...lightCloud, state: { url } }, ['--only', 'storage']);
  await trial.logIn();
  const { controller, witness, third } = await trial.settled();
  expect(await failoverOf(witness)).toMatchObject({ database: 'external', automatic: true });
  // It still reaches the database. The deadline is that of docs/operator/machines.md.
  expect
    .soft(await trial.during('isolated', witness, () => controller.cut('both', [witness, third])))
    .toBeLessThan(40);
  await controller.heal();
  const next = await trial.settled();
  await trial.during('stopped', next.witness, () => next.controller.pileus(['down']));
});
