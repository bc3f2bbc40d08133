/** Server groups, with affinity and anti-affinity policies. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { deleteRows, findRow, insertRows } from '#core/state';
import {
  type ComputeCaller,
  callerOf,
  collection,
  compute,
  flagOf,
  parameter,
  projectOf,
  type Request,
} from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { missing, refused, schemaInvalid } from '../failures.ts';
import * as fields from '../fields.ts';
import { holdQuota } from '../quotas.ts';
import { updateServers } from '../server-rows.ts';
import type { GroupRow } from '../tables.ts';
import type { View } from './servers/server-views.ts';

const policies = ['anti-affinity', 'affinity', 'soft-anti-affinity', 'soft-affinity'];
const policyName = Type.Enum(policies);

const createBody = fields.object({
  server_group: fields.object({
    name: fields.name,
    policies: Type.Optional(Type.Array(policyName, { minItems: 1, maxItems: 1 })),
    policy: Type.Optional(policyName),
    rules: Type.Optional(fields.object({ max_server_per_host: Type.Optional(fields.count(1)) })),
  }),
});

export function serverGroupRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const policy = (name: string) => `os_compute_api:os-server-groups:${name}`;
  const target = async (request: Request) => {
    const { project_id } = await findGroup(core, request, parameter(request, 'group_id'));
    return { project_id };
  };
  return collection({
    route: (declaration, verb) =>
      compute(verb === 'show' || verb === 'delete' ? { ...declaration, target } : declaration),
    path: '/os-server-groups',
    id: 'group_id',
    names: ['server_group', 'server_groups'],
    policies: {
      list: policy('index'),
      create: policy('create'),
      show: policy('show'),
      delete: policy('delete'),
    },
    find: (request, id) => findGroup(core, request, id),
    views: (request, rows) => Promise.all(rows.map((row) => view(core, request, row))),
    list: async (request) => ({ rows: await listGroups(core, request) }),
    create: {
      status: 200,
      body: createBody,
      run: async (request) => {
        const { name, policies: older, policy: newer, rules } = request.body.server_group;
        const chosen = request.minor >= 64 ? newer : older?.[0];
        if (chosen === undefined)
          throw schemaInvalid(
            `'${request.minor >= 64 ? 'policy' : 'policies'}' is a required property`,
          );
        if (rules !== undefined && chosen !== 'anti-affinity')
          throw refused('Only anti-affinity policy supports rules.');
        const most = rules?.max_server_per_host;
        const row: GroupRow = {
          id: core.newId(),
          project_id: projectOf(request),
          user_id: callerOf(request).userId,
          name: name.trim(),
          policy: String(chosen),
          rules_json: JSON.stringify(
            most === undefined ? {} : { max_server_per_host: Number(most) },
          ),
          created_at_us: core.clock.nowUs(),
        };
        await core.changeOf(row.project_id, async (transaction) => {
          await holdQuota(
            core,
            transaction,
            { scope: row.project_id, holder: row.id },
            { server_groups: 1 },
          );
          await insertRows(transaction, 'compute_group', row);
        });
        return row;
      },
    },
    delete: {
      run: async (_request, row) => {
        await core.change(async (transaction) => {
          await deleteRows(transaction, 'compute_group', { id: row.id });
          const alone = { group_id: null };
          await updateServers(transaction, (server) => server('group_id', '=', row.id), alone);
          await core.quotas.release(transaction, row.id);
        });
      },
    },
  });
}

async function findGroup(core: ComputeCore, request: Request, id: string): Promise<GroupRow> {
  const caller = callerOf(request);
  const row = await findRow(core.db, 'compute_group', { id });
  if (row === undefined || (!caller.isAdmin && row.project_id !== caller.projectId))
    throw missing(`Instance group ${id} could not be found.`);
  return row;
}

async function listGroups(core: ComputeCore, request: Request): Promise<readonly GroupRow[]> {
  const { query } = request;
  const all = callerOf(request).isAdmin && flagOf(query.get('all_projects'), 'all_projects');
  let select = core.db.selectFrom('compute_group').selectAll().orderBy('created_at_us');
  if (!all) select = select.where('project_id', '=', projectOf(request));
  const rows = await select.execute();
  const offset = Number(query.get('offset') ?? 0);
  const limit = Number(query.get('limit') ?? core.settings.pageMax);
  if (!Number.isSafeInteger(offset) || !Number.isSafeInteger(limit) || offset < 0 || limit < 0)
    throw refused('limit and offset must be whole numbers');
  return rows.slice(offset, offset + (limit || core.settings.pageMax));
}

async function view(core: ComputeCore, request: Request, row: GroupRow): Promise<View> {
  const members = await core.db
    .selectFrom('compute_server')
    .select('id')
    .where('group_id', '=', row.id)
    .where('deleted_at_us', 'is', null)
    .execute();
  return {
    id: row.id,
    name: row.name,
    members: members.map(({ id }) => id),
    ...(request.minor >= 64
      ? { policy: row.policy, rules: JSON.parse(row.rules_json) as object }
      : { policies: [row.policy], metadata: {} }),
    ...(request.minor >= 13 ? { project_id: row.project_id, user_id: row.user_id } : {}),
  };
}
