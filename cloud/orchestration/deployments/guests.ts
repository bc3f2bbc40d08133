/** A server's deployments at the metadata address, in the format of OpenStack's agents. */
import type { StackCore } from '../core.ts';
import { configView } from '../resource-runtime/configs.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { openResource } from '../resource-runtime/state.ts';
import { at, isMap } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { collectConfig, metadataAddress } from './address.ts';
import { withSignalUrl } from './inputs.ts';
import { configsOfServer } from './rows.ts';

export interface Guest {
  readonly serverId: string;
  readonly projectId: string;
}

/** The prefix of the signal name with which a guest reports a deployment's result. */
export const deploymentPrefix = 'deployment.';

export async function configsFor(core: StackCore, { serverId, projectId }: Guest) {
  const rows = await configsOfServer(core, projectId, serverId);
  const configs = rows.map((row) => ({ id: row.deployment_id, view: configView(core, row) }));
  return configs.sort((one, other) => (one.view.name < other.view.name ? -1 : 1));
}

/** The deployments as the API's metadata shows them. `addressOf` returns each signal URL. */
export async function deploymentViews(
  core: StackCore,
  guest: Guest,
  addressOf: (deployment: string) => Promise<string | undefined>,
) {
  const shown = [];
  for (const { id, view } of await configsFor(core, guest)) {
    const address = await addressOf(id);
    shown.push(
      address === undefined ? view : { ...view, inputs: withSignalUrl(view.inputs, address) },
    );
  }
  return shown;
}

/** Undefined for a server that has no deployments and does not use software configs. */
export async function guestDeploymentDocument(
  core: StackCore,
  guest: Guest,
): Promise<string | undefined> {
  const configs = await configsFor(core, guest);
  const metadata = await metadataOf(core, guest);
  if (configs.length === 0 && metadata === undefined) return undefined;
  const deployments = configs.map(({ id, view }) => ({
    ...view,
    inputs: withSignalUrl(view.inputs, `${metadataAddress}/signals/${deploymentPrefix}${id}`),
  }));
  return JSON.stringify({ ...metadata, ...collectConfig, deployments });
}

/** The metadata of the server's stack resource, if its user data format is `SOFTWARE_CONFIG`. */
async function metadataOf(
  core: StackCore,
  { serverId, projectId }: Guest,
): Promise<ValueMap | undefined> {
  const row = await core.db
    .selectFrom('stack_resource')
    .innerJoin('stack', 'stack.id', 'stack_resource.stack_id')
    .selectAll('stack_resource')
    .where('stack_resource.physical_id', '=', serverId)
    .where('stack_resource.is_current', '=', 1)
    .where('stack.project_id', '=', projectId)
    .executeTakeFirst();
  if (row === undefined) return undefined;
  const resource = openResource(core.sealer, row);
  if (!usesSoftwareConfig(resource)) return undefined;
  return isMap(resource.state.metadata) ? resource.state.metadata : {};
}

export const usesSoftwareConfig = ({ state }: ResourceRecord): boolean =>
  at(state.applied ?? state.wanted, 'user_data_format') === 'SOFTWARE_CONFIG';
