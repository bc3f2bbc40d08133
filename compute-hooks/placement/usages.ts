/** Resource usage by provider and by project. */
import type { Route } from '#core/api';
import { findRows } from '#core/state';
import { type ComputeCaller, placement, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { refused } from '../failures.ts';
import type { AllocationRow } from '../tables.ts';
import { sumOf } from './allocations.ts';
import { refuseUnknown } from './query.ts';
import { providerInPath, uncachedReply } from './replies.ts';

export function usageRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    placement.get('/resource_providers/:uuid/usages', {
      policy: 'placement:resource_providers:usages',
      handle: async (request) => {
        const { inventories, used, generation } = await providerInPath(core, request);
        const none = Object.keys(inventories).map((name) => [name, 0]);
        return uncachedReply(core, request, {
          resource_provider_generation: generation,
          usages: { ...Object.fromEntries(none), ...used },
        });
      },
    }),
    placement.get('/resource_providers/:uuid/allocations', {
      policy: 'placement:resource_providers:allocations:list',
      handle: async (request) => {
        const { id, generation } = await providerInPath(core, request);
        const rows = await findRows(core.db, 'compute_allocation', { provider_id: id });
        return uncachedReply(core, request, {
          allocations: byConsumer(request, rows),
          resource_provider_generation: generation,
        });
      },
    }),
    placement.get('/usages', {
      policy: 'placement:usages',
      versions: { from: '1.9' },
      target: ({ query }) => ({ project_id: query.get('project_id') ?? '' }),
      handle: async (request) =>
        uncachedReply(core, request, { usages: await ofProject(core, request) }),
    }),
  ];
}

const byConsumer = ({ minor }: Request, rows: readonly AllocationRow[]) =>
  Object.fromEntries(
    [...Map.groupBy(rows, ({ consumer_id }) => consumer_id)].map(([id, mine]) => [
      id,
      {
        resources: sumOf(mine),
        ...(minor >= 28 ? { consumer_generation: Number(mine[0]?.consumer_generation) } : {}),
      },
    ]),
  );

/** From 1.38, grouped by consumer type, with consumer counts. */
async function ofProject(core: ComputeCore, request: Request) {
  refuseUnknown(request, { project_id: 9, user_id: 9, consumer_type: 38 });
  const { query, minor } = request;
  const project = query.get('project_id');
  if (!project)
    throw refused("Invalid query string parameters: 'project_id' is a required property");
  let select = core.db
    .selectFrom('compute_allocation')
    .selectAll()
    .where('project_id', '=', project);
  const user = query.get('user_id');
  if (user !== null) select = select.where('user_id', '=', user);
  const rows = await select.execute();
  if (minor < 38) return sumOf(rows);
  const consumerType = query.get('consumer_type');
  if (consumerType !== null && !/^([A-Z0-9_]+|all|unknown)$/.test(consumerType))
    throw refused(
      `Invalid query string parameters: '${consumerType.slice(0, 64)}' is not a consumer type. Use all, unknown or an upper-case name`,
    );
  const groups = Map.groupBy(rows, (row) => (consumerType === 'all' ? 'all' : row.consumer_type));
  return Object.fromEntries(
    [...groups]
      .filter(([type]) => consumerType === null || type === consumerType)
      .map(([type, mine]) => [
        type,
        { ...sumOf(mine), consumer_count: new Set(mine.map((row) => row.consumer_id)).size },
      ]),
  );
}
