/** Crashes stack operations at every step; nothing may be duplicated, leaked or stuck. */
// @slow

import { describe, expect, it } from 'vitest';
import type { Operation } from '#core/operations';
import { crashTestWorkflow } from '../../core/operations/testing/crash-test.ts';
import { TestDatabase } from '../../core/state/testing/engines.ts';
import type { StackTables } from './tables.ts';
import { openOrchestration, stackMigrations } from './testing/cloud.ts';
import { memoryServices } from './testing/memory-services.ts';
import { prepareStack } from './testing/prepare-stack.ts';

const head = 'heat_template_version: 2021-04-16\n';
const server =
  '{type: OS::Nova::Server, properties: {flavor: small, image: blank, networks: [{network: {get_resource: net}}]}}';
const first = `${head}resources: {net: {type: OS::Neutron::Net}, old: {type: OS::Neutron::Net}, server: ${server}}`;
const second = `${head}resources: {net: {type: OS::Neutron::Net, properties: {name: other}}, server: ${server.replace('image: blank', 'image: blank, config_drive: true')}}`;

describe('a stack operation that crashes at every step', () => {
  it.each([
    { change: 'CREATE', template: first, left: { networks: 2, servers: 1 } },
    { change: 'UPDATE', template: second, left: { networks: 1, servers: 1 } },
    { change: 'DELETE', template: head, left: { networks: 0, servers: 0 } },
  ] as const)(
    'completes $change without duplicated or leaked resources',
    async ({ change, template, left }) => {
      const { points } = await crashTestWorkflow(async () => {
        const database = new TestDatabase('sqlite');
        const state = await database.open(stackMigrations);
        const services = memoryServices();
        if (change !== 'CREATE') {
          const orchestration = openOrchestration(state, services);
          await orchestration.operations.open();
          await orchestration.operations.outcome(
            await prepareStack(state, orchestration.operations, services, 'CREATE', first),
          );
          await orchestration.operations.close();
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
              [...services.resources.keys()].filter(
                (one) => one.startsWith(path) && /-\d+$/.test(one),
              ).length;
            const db = state.db.$extendTables<StackTables>();
            const { wanted, settled, failure } = await db
              .selectFrom('stack')
              .selectAll()
              .executeTakeFirstOrThrow();
            const counts = { networks: count('/v2.0/networks/'), servers: count('/servers/') };
            expect([diedAt, operation.state, counts, failure, settled]).toEqual([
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
    },
  );
});
