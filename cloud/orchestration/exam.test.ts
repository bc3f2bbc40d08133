/** A stack's changes in the workflows' exam: its process dies at every point, and nothing is double, left or stuck. */
import { describe, expect, it } from 'vitest';
import type { Operation } from '#cloud/operations';
import { examineWorkflow } from '../operations/testing/examine.ts';
import { TestDatabase } from '../state/testing/engines.ts';
import type { StackTables } from './tables.ts';
import { openOrchestration, stackMigrations } from './testing/cloud.ts';
import { memoryServices } from './testing/memory-services.ts';
import { prepareStack } from './testing/prepare-stack.ts';

const head = 'heat_template_version: 2021-04-16\n';
const server =
  '{type: OS::Nova::Server, properties: {flavor: small, image: blank, networks: [{network: {get_resource: net}}]}}';
const first = `${head}resources: {net: {type: OS::Neutron::Net}, old: {type: OS::Neutron::Net}, server: ${server}}`;
const second = `${head}resources: {net: {type: OS::Neutron::Net, properties: {name: other}}, server: ${server.replace('image: blank', 'image: blank, config_drive: true')}}`;

describe('the exam of stacks', () => {
  it.each([
    { change: 'CREATE', template: first, left: { networks: 2, servers: 1 } },
    { change: 'UPDATE', template: second, left: { networks: 1, servers: 1 } },
    { change: 'DELETE', template: head, left: { networks: 0, servers: 0 } },
  ] as const)('is passed by $change', async ({ change, template, left }) => {
    const { points } = await examineWorkflow(async () => {
      const database = new TestDatabase('sqlite');
      const state = await database.open(stackMigrations);
      const services = memoryServices();
      if (change !== 'CREATE') {
        const room = openOrchestration(state, services);
        await room.operations.open();
        await room.operations.outcome(
          await prepareStack(state, room.operations, services, 'CREATE', first),
        );
        await room.operations.close();
      }
      return {
        open: async (reached) => {
          const { operations } = openOrchestration(state, services, reached);
          await operations.open();
          return { operations, close: () => operations.close() };
        },
        start: (operations) => prepareStack(state, operations, services, change, template),
        check: async (operation: Operation, diedAt) => {
          const count = (path: string) =>
            [...services.things.keys()].filter((one) => one.startsWith(path) && /-\d+$/.test(one))
              .length;
          const db = state.db.$extendTables<StackTables>();
          const { wanted, settled, failure } = await db
            .selectFrom('stack')
            .selectAll()
            .executeTakeFirstOrThrow();
          const found = { networks: count('/v2.0/networks/'), servers: count('/servers/') };
          expect([diedAt, operation.state, found, failure, settled]).toEqual([
            diedAt,
            'succeeded',
            left,
            null,
            wanted,
          ]);
        },
        remove: () => database.remove(),
      };
    });
    expect(points.length).toBeGreaterThanOrEqual(4);
  });
});
