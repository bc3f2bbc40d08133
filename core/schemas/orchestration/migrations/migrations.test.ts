/** Migrations of stored stacks. */
// @also postgresql
import { sql } from 'kysely';
import { expect, test } from 'vitest';
import { engines, TestDatabase } from '../../../state/testing/engines.ts';
import { orchestrationMigrations as now } from './index.ts';

test.each(engines)(
  'an update that was in progress can still be rolled back, on %s',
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
      const rows = await db
        .$extendTables<Record<string, Record<string, unknown>>>()
        .selectFrom('stack')
        .selectAll()
        .execute();
      expect(rows).toMatchObject([{ committed: 4, has_leftovers: 0 }]);
    } finally {
      await database.remove();
    }
  },
);

test.each(engines)('only a proven author keeps all roles, on %s', async (engine) => {
  const database = new TestDatabase(engine);
  try {
    const before = await database.open([{ ...now, steps: now.steps.slice(0, 3) }]);
    const histories = [
      ['created', 'ann', ['CREATE']],
      ['checked-by-another', 'root', ['CREATE', 'CHECK']],
      ['checked-by-creator', 'ann', ['CREATE', 'CHECK']],
      ['updated-by-another', 'root', ['CREATE', 'UPDATE']],
      ['updated-then-checked', 'ann', ['CREATE', 'UPDATE', 'CHECK']],
      ['within', 'ann', ['ADOPT']],
    ] as const;
    for (const [id, user, actions] of histories) {
      const [last, parent] = [actions.at(-1), id === 'within' ? 'checked-by-another' : null];
      await sql`insert into stack (id, parent_id, project_id, user_id, user_name, name, action, delegation,
          tags_json, secret, depth, wanted, settled, "rollback", created_at_us, begun_at_us)
        values (${id}, ${parent}, 'p', 'ann', '', '', ${last}, ${user}, '[]', '', 0, 1, 1, 0, 0, 0)`.execute(
        before.db,
      );
      await sql`insert into stack_resource (id, stack_id, name, type, stands_for, physical_id, action, status,
          reason, requires_json, deletion_policy, delegation, state, revision, is_current, created_at_us, updated_at_us, begun_at_us)
        values (${id}, ${id}, '', '', '', 'x', ${last}, '', '', '', '', ${user}, '', 1, 1, 0, 0, 0)`.execute(
        before.db,
      );
      for (const [at, action] of actions.entries())
        await sql`insert into stack_event (id, stack_id, resource_name, physical_id, type, action, status, reason, number, at_us)
          values (${id + at}, ${id}, '', ${id}, '', ${action}, '', '', ${at + 1}, 0)`.execute(
          before.db,
        );
    }
    await before.close();
    const db = (await database.open([now])).db.$extendTables<
      Record<string, Record<string, unknown>>
    >();
    const stacks = await db.selectFrom('stack').selectAll().execute();
    const rows = await db.selectFrom('stack_resource').selectAll().execute();
    const authors = {
      created: 'ann',
      'checked-by-creator': 'ann',
      within: 'unproven:ann',
      'checked-by-another': 'unproven:root',
      'updated-by-another': 'unproven:root',
      'updated-then-checked': 'unproven:ann',
    };
    expect(Object.fromEntries(stacks.map((one) => [one.id, one.inherited_author]))).toEqual(
      authors,
    );
    expect(Object.fromEntries(rows.map((one) => [one.id, one.delegation]))).toEqual(authors);
    expect(rows.filter((one) => one.adopted_by !== null).map(({ id }) => id)).toEqual(['within']);
  } finally {
    await database.remove();
  }
});
