/** Software deployment routes. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { parameter, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { configsFor } from '../deployments/guests.ts';
import { checkQuota } from '../deployments/quota.ts';
import {
  deploymentsOf,
  encryptDeployment,
  findDeployment,
  openDeployment,
} from '../deployments/rows.ts';
import { badRequest, notFound } from '../failures.ts';
import { findConfig } from '../resource-runtime/configs.ts';
import { projectOf } from '../stack-model/find.ts';
import type { DeploymentRow } from '../tables.ts';
import type { ValueMap } from '../template/value-types.ts';
import { timeOf } from '../time-of.ts';

const all = '/software_deployments';
const one = `${all}/:deployment_id`;
const policy = 'software_deployments';

const text = Type.Optional(Type.Union([Type.String({ maxLength: 255 }), Type.Null()]));
const values = Type.Optional(Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]));
const Change = Type.Object({
  config_id: text,
  action: text,
  input_values: values,
  output_values: values,
  status: Type.Optional(
    Type.Union([
      ...['IN_PROGRESS', 'COMPLETE', 'FAILED', ''].map((status) => Type.Literal(status)),
      Type.Null(),
    ]),
  ),
  status_reason: Type.Optional(Type.Union([Type.String(), Type.Null()])),
});
const Create = Type.Intersect([
  Change,
  Type.Object({
    config_id: Type.String({ minLength: 1, maxLength: 255 }),
    server_id: Type.String({ minLength: 1, maxLength: 255 }),
  }),
]);
type ChangeBody = Type.Static<typeof Change>;

export function deploymentRoutes(core: StackCore): Route<StackCaller>[] {
  const view = (row: DeploymentRow) => {
    const { inputs, outputs } = openDeployment(core, row);
    return {
      id: row.id,
      server_id: row.server_id,
      config_id: row.config_id,
      action: row.action,
      status: row.status,
      status_reason: row.reason,
      input_values: inputs,
      output_values: outputs,
      creation_time: timeOf(row.created_at_us),
      updated_time: row.updated_at_us === null ? null : timeOf(row.updated_at_us),
    };
  };
  const find = async (request: Request): Promise<DeploymentRow> => {
    const id = parameter(request, 'deployment_id');
    const row = await findDeployment(core.db, projectOf(request), id);
    if (row === undefined) throw notFound('Software deployment', id);
    return row;
  };
  /** Fields that the body omits are unchanged. */
  const changed = async (row: DeploymentRow, body: ChangeBody): Promise<DeploymentRow> => {
    const { config_id: config, action, status, status_reason: reason } = body;
    if (config && (await findConfig(core, row.project_id, config)) === undefined)
      throw badRequest(`The Software config (${config}) could not be found.`);
    const known = openDeployment(core, row);
    return {
      ...row,
      config_id: config || row.config_id,
      action: action ?? row.action,
      status: status ?? row.status,
      reason: (reason ?? row.reason).slice(0, 2_000),
      content: encryptDeployment(core, row.id, {
        inputs: (body.input_values as ValueMap | null | undefined) ?? known.inputs,
        outputs: (body.output_values as ValueMap | null | undefined) ?? known.outputs,
      }),
    };
  };
  return [
    route.get(all, {
      policy,
      handle: async (request) => {
        const server = request.query.get('server_id') ?? undefined;
        const rows = await deploymentsOf(core, projectOf(request), server);
        return { body: { software_deployments: rows.map(view) } };
      },
    }),
    route.post(all, {
      policy,
      body: Create,
      handle: async (request) => {
        const id = core.newId();
        const fresh: DeploymentRow = {
          id,
          project_id: projectOf(request),
          server_id: request.body.server_id,
          config_id: '',
          action: '',
          status: '',
          reason: '',
          content: encryptDeployment(core, id, { inputs: {}, outputs: null }),
          created_at_us: core.nowUs(),
          updated_at_us: null,
        };
        const row = await changed(fresh, request.body);
        await core.change(async (tx) => {
          await checkQuota(core, tx, 'stack_deployment', row.project_id);
          await tx.insertInto('stack_deployment').values(row).execute();
        });
        return { body: { software_deployment: view(row) } };
      },
    }),
    route.get(`${all}/metadata/:server_id`, {
      policy,
      handle: async (request) => {
        const guest = { serverId: parameter(request, 'server_id'), projectId: projectOf(request) };
        const configs = await configsFor(core, guest);
        return { body: { metadata: configs.map((config) => config.view) } };
      },
    }),
    route.get(one, {
      policy,
      handle: async (request) => ({ body: { software_deployment: view(await find(request)) } }),
    }),
    route.put(one, {
      policy,
      body: Change,
      handle: async (request) => {
        const row = await changed(await find(request), request.body);
        const { id, ...rest } = { ...row, updated_at_us: core.nowUs() };
        await core.db.updateTable('stack_deployment').set(rest).where('id', '=', id).execute();
        return { body: { software_deployment: view({ id, ...rest }) } };
      },
    }),
    route.delete(one, {
      policy,
      handle: async (request) => {
        const { id } = await find(request);
        await core.db.deleteFrom('stack_deployment').where('id', '=', id).execute();
        return { status: 204 };
      },
    }),
  ];
}
