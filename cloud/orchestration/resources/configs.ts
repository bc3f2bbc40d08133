/** Software config routes. */
import Type from 'typebox';
import { type Route, readPage } from '#core/api';
import { parameter, queryCount, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { checkQuota } from '../deployments/quota.ts';
import { notFound } from '../failures.ts';
import {
  configForReader,
  configRow,
  configSummary,
  configView,
  findConfig,
} from '../resource-runtime/configs.ts';
import { projectOf } from '../stack-model/find.ts';
import type { ConfigRow } from '../tables.ts';
import type { Value } from '../template/value-types.ts';
import { canSeeSecrets } from './secret-masker.ts';

const Body = Type.Object({
  name: Type.Optional(Type.Union([Type.String({ maxLength: 255 }), Type.Null()])),
  group: Type.Optional(Type.Union([Type.String({ maxLength: 255 }), Type.Null()])),
  config: Type.Optional(Type.Unknown()),
  inputs: Type.Optional(Type.Union([Type.Array(Type.Unknown()), Type.Null()])),
  outputs: Type.Optional(Type.Union([Type.Array(Type.Unknown()), Type.Null()])),
  options: Type.Optional(Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()])),
});

export function configRoutes(core: StackCore): Route<StackCaller>[] {
  const find = async (request: Request): Promise<ConfigRow> => {
    const id = parameter(request, 'config_id');
    const row = await findConfig(core, projectOf(request), id);
    if (row === undefined) throw notFound('Software config', id);
    return row;
  };
  return [
    route.get('/software_configs', {
      policy: 'software_configs:index',
      handle: async (request) => ({ body: { software_configs: await listed(core, request) } }),
    }),
    route.post('/software_configs', {
      policy: 'software_configs:create',
      body: Body,
      handle: async (request) => {
        const { name, group, config, inputs, outputs, options } = request.body;
        const row = configRow(core, projectOf(request), core.newId(), {
          name: name ?? '',
          group: group ?? 'Heat::Ungrouped',
          config: (config ?? '') as Value,
          inputs: (inputs ?? []) as Value,
          outputs: (outputs ?? []) as Value,
          options: (options ?? {}) as Value,
        });
        await core.change(async (tx) => {
          await checkQuota(core, tx, 'stack_config', row.project_id);
          await tx.insertInto('stack_config').values(row).execute();
        });
        return { body: { software_config: configView(core, row) } };
      },
    }),
    route.get('/software_configs/:config_id', {
      policy: 'software_configs:show',
      handle: async (request) => {
        const view = configView(core, await find(request));
        return { body: { software_config: canSeeSecrets(request) ? view : configForReader(view) } };
      },
    }),
    route.delete('/software_configs/:config_id', {
      policy: 'software_configs:delete',
      handle: async (request) => {
        const { id } = await find(request);
        await core.db.deleteFrom('stack_config').where('id', '=', id).execute();
        return { status: 204 };
      },
    }),
  ];
}

const pageMax = 1_000;

async function listed(core: StackCore, request: Request) {
  const mine = core.db
    .selectFrom('stack_config')
    .select(['id', 'name', 'group_name', 'created_at_us'])
    .where('project_id', '=', projectOf(request));
  const { rows } = await readPage(mine, {
    query: request.query,
    order: ['created_at_us', 'id'].map((column) => [column, 'asc']),
    limit: queryCount(request, 'limit') ?? pageMax,
    unknownMarker: 'first-page',
  });
  return rows.map(configSummary);
}
