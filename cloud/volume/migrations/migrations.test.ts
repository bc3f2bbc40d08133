/** Migrations of stored mirrors. */
// @also postgresql
import { sql } from 'kysely';
import { expect, test } from 'vitest';
import { engines, TestDatabase } from '../../state/testing/engines.ts';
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
