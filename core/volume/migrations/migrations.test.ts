/** Migrations of stored mirrors. */
// @also postgresql
import { sql } from 'kysely';
import { expect, test } from 'vitest';
import { engines, TestDatabase } from '../../state/testing/engines.ts';
import { describeVolume } from '../mirrors/mirror-volume.ts';
import type { VolumeTables } from '../tables.ts';
import { volumeMigrations as now } from './index.ts';

test.each(engines)('a mirror of release 0.5.0 is compared anew, on %s', async (engine) => {
  const database = new TestDatabase(engine);
  try {
    const before = await database.open([{ ...now, steps: now.steps.slice(0, 9) }]);
    await sql`insert into volume_mirror (id, role, peer, is_origin, term, type_id, pin_at_us,
        next_at_us, next_offset, verified_at_us, scan_at_us, scan_offset)
      values ('v', 'primary', 'oslo', 1, 1, 't', 0, 0, 0, 5, 6, 7)`.execute(before.db);
    await before.close();
    const { db } = await database.open([now]);
    const mirrors = db.$extendTables<VolumeTables>().selectFrom('volume_mirror').selectAll();
    expect(await mirrors.execute()).toMatchObject([
      { verified_at_us: 0, scan_at_us: 0, scan_offset: 0 },
    ]);
  } finally {
    await database.remove();
  }
});

test.each(engines)('a mirror offers only the columns of release 0.3, on %s', async (engine) => {
  const database = new TestDatabase(engine);
  try {
    const before = await database.open([{ ...now, steps: now.steps.slice(0, 6) }]);
    const released = new Map<string, string[]>();
    const tables = await before.db.introspection.getTables();
    for (const name of [
      'volume_qos',
      'volume_type',
      'volume_group_type',
      'volume_group',
      'volume',
    ]) {
      const columns = tables.find((one) => one.name === name)?.columns ?? [];
      const names = columns.map((one) => one.name);
      // Every ID is 1, so the rows refer to each other.
      const values = names.map((one) => sql.lit(one === 'replication' ? 'enabled' : '1'));
      await sql`insert into ${sql.id(name)} (${sql.join(names.map((one) => sql.id(one)))})
        values (${sql.join(values)})`.execute(before.db);
      released.set(name, names.toSorted());
    }
    await before.close();
    const { db } = await database.open([now]);
    const { qos, type, group, row } = await describeVolume(db.$extendTables<VolumeTables>(), '1');
    const offered = [qos, type, group?.type, group?.row, row];
    expect(offered.map((one) => Object.keys(one ?? {}).sort())).toEqual([...released.values()]);
  } finally {
    await database.remove();
  }
});
