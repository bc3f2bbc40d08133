import { sql } from 'kysely';
import { expect, test } from 'vitest';
import { engines, TestDatabase } from '../../state/testing/engines.ts';
import type { StackTables } from '../tables.ts';
import { orchestrationMigrations as now } from './index.ts';

test.each(engines)(
  'an update that was under way can still be rolled back, on %s',
  async (engine) => {
    const database = new TestDatabase(engine);
    try {
      const before = await database.open([{ ...now, steps: now.steps.slice(0, 2) }]);
      await sql`insert into stack (id, project_id, user_id, user_name, name, action, delegation,
        tags_json, secret, depth, wanted, settled, "rollback", created_at_us, begun_at_us)
      values ('s', 'p', 'u', 'u', 'web', 'UPDATE', 'd', '[]', '', 0, 5, 4, 1, 0, 0)`.execute(
        before.db,
      );
      await before.close();
      const { db } = await database.open([now]);
      const rows = await db.$extendTables<StackTables>().selectFrom('stack').selectAll().execute();
      expect(rows).toMatchObject([{ committed: 4, has_leftovers: 0 }]);
    } finally {
      await database.remove();
    }
  },
);
