/** The move from SQLite to PostgreSQL, and the growth from two members to five. */
// @covers failover/managed failover/database
// @needs root namespaces procps failover

import * as fs from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { lightCloud } from '../../support/light-clouds.ts';
import { failoverOf, Trial } from './trial.ts';

const trial = new Trial('migration', { count: 5 });

test('100,000 rows are migrated under writes, after a crash during the first attempt', async () => {
  const [first, second] = [trial.machines.get('m1'), trial.machines.get('m2')];
  first.writeSettings({ ...lightCloud, control: { failover: true } });
  const invitation = await first.pileus([
    'up',
    '--only',
    'storage',
    '--host',
    first.address,
    ...first.deviceOptions,
  ]);
  await trial.logIn();
  expect(await trial.write(first)).toBe(201);
  const path = join(first.data, 'state/pileus.sqlite');
  const db = new DatabaseSync(path, { timeout: 10_000 });
  db.exec(`with recursive n(i) as (select 1 union all select i + 1 from n where i < 100000)
    insert into event (id, type, project_id, at_us, payload) select hex(randomblob(16)), 'test', hex(i), ${Date.now() * 1000}, json_object('text', hex(randomblob(60))) from n`);
  db.close();
  const joined = Promise.allSettled([trial.machines.join(second, invitation)]);
  const log = () => fs.readFileSync(join(first.data, 'log/pileus.log'), 'utf8');
  await until(async () => log().includes('copying the database'), Boolean);
  await first.powerOff();
  expect([fs.existsSync(path), log().includes('copied the database')]).toEqual([true, false]);
  await first.boot();
  await trial.during('migration', first, () => trial.settled());
  await joined;
  console.log(/.*copied the database.*/.exec(log())?.[0]);
  expect(Number(/"rows":(\d+),"adjusted":\{\}/.exec(log())?.[1])).toBeGreaterThan(100_000);
});

test('the spare may fail', async () => {
  const [first, second] = [trial.machines.get('m1'), trial.machines.get('m2')];
  expect((await failoverOf(first)).replicas.map(({ role }) => role)).toEqual(['primary', 'spare']);
  await trial.during('spare lost', first, () => second.powerOff());
  await second.boot();
});

test('four members have three replicas, and five have five', async () => {
  const first = trial.machines.get('m1');
  const counts: number[] = [];
  for (const machine of trial.machines.all.slice(2)) {
    await trial.machines.join(machine, await first.pileus(['invite']));
    counts.push((await failoverOf(first)).successors.length + 1);
  }
  expect(counts).toEqual([3, 3, 5]);
  const { controller, witness, third } = await trial.settled();
  await trial.during('two of five lost', witness, () =>
    Promise.all([controller.powerOff(), third.powerOff()]),
  );
});
