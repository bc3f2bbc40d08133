/** A crash at any point of an order leaves exactly the ordered keys, and no orphans. */
import { expect, it } from 'vitest';
import { defaultsOf, noObservers, systemClock } from '#common';
import { type State, tablesOf } from '#core/state';
import { startServiceCloud } from '../api/testing/service-cloud.ts';
import { crashTestWorkflow } from '../operations/testing/crash-test.ts';
import { TestDatabase } from '../state/testing/engines.ts';
import { secretMigrations } from './migrations/index.ts';
import { createSecrets } from './secrets.ts';
import { secretSettings } from './settings.ts';
import type { SecretTables } from './tables.ts';
import { memoryCopies, memoryKeys } from './testing/cloud.ts';

const id = '00000000-0000-4000-8000-000000000001';

it('completes exactly once after a crash at any point', async () => {
  const { points } = await crashTestWorkflow(async () => {
    const database = new TestDatabase('sqlite');
    const dataKeys = memoryKeys();
    let state: State;
    return {
      open: async (reached) => {
        const cloud = await startServiceCloud({
          database,
          reached,
          migrations: [secretMigrations],
          start: async (parts) => {
            const settings = defaultsOf(secretSettings);
            const authenticate = async () => undefined;
            const { service } = await createSecrets({
              ...parts,
              keyCopies: memoryCopies(),
              dataKeys,
              settings,
              authenticate,
              observers: noObservers,
            });
            return { services: { '': service } };
          },
        });
        ({ state } = cloud);
        return cloud;
      },
      start: (operations) =>
        state.transaction(async (untyped) => {
          const now = systemClock.nowUs();
          await tablesOf<SecretTables>(untyped)
            .insertInto('secret_order')
            .values({
              id,
              project_id: 'p',
              creator_id: 'u',
              type: 'asymmetric',
              meta_json: JSON.stringify({ algorithm: 'rsa', bit_length: 1024 }),
              secret_id: null,
              container_id: null,
              failure: null,
              created_at_us: now,
              updated_at_us: now,
            })
            .execute();
          const order = { workflow: 'secret.order', input: { orderId: id } };
          return (await operations.start(order, untyped)).id;
        }),
      check: async (operation, diedAt) => {
        const db = state.db.$extendTables<SecretTables>();
        const order = await db.selectFrom('secret_order').selectAll().executeTakeFirstOrThrow();
        const containers = await db.selectFrom('secret_container').select('id').execute();
        const members = await db.selectFrom('secret_container_member').selectAll().execute();
        const secrets = await db.selectFrom('secret').select('id').execute();
        expect([diedAt, operation.state, order.failure]).toEqual([diedAt, 'succeeded', null]);
        expect(containers).toEqual([{ id: order.container_id }]);
        expect(members.map(({ secret_id }) => secret_id).sort()).toEqual(
          secrets.map((secret) => secret.id).sort(),
        );
        expect(members.map(({ name }) => name).sort()).toEqual(['private_key', 'public_key']);
      },
      remove: () => database.remove(),
    };
  });
  expect(points.length).toBeGreaterThanOrEqual(4);
});
