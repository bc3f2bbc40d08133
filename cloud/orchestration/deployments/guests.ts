/** What a guest finds at the metadata address of what it is to be set up with, in the form that OpenStack's agents read. */
import type { StackCore } from '../core.ts';
import { configView } from '../stack-resources/configs.ts';
import { openResource, type ResourceRecord } from '../stack-resources/state.ts';
import { at, isMap, type ValueMap } from '../template/value.ts';
import { collectConfig, metadataAddress } from './address.ts';
import { answeredAt } from './inputs.ts';
import { configsOfServer } from './rows.ts';

export interface Guest {
  readonly serverId: string;
  readonly projectId: string;
}

/** What a guest calls its answer. */
export const deploymentPrefix = 'deployment.';

/** Configurations for a server in the order of their names, each as `GET /software_configs/ID` has it. */
export async function configsFor(core: StackCore, { serverId, projectId }: Guest) {
  const rows = await configsOfServer(core, projectId, serverId);
  const found = rows.map((row) => ({ id: row.deployment_id, view: configView(core, row) }));
  return found.sort((one, other) => (one.view.name < other.view.name ? -1 : 1));
}

/** As whoever reads a server's metadata over the API has them: `addressOf` a deployment is where its answer goes from there. */
export async function deploymentsShown(
  core: StackCore,
  guest: Guest,
  addressOf: (deployment: string) => Promise<string | undefined>,
) {
  const shown = [];
  for (const { id, view } of await configsFor(core, guest)) {
    const address = await addressOf(id);
    shown.push(
      address === undefined ? view : { ...view, inputs: answeredAt(view.inputs, address) },
    );
  }
  return shown;
}

/** Nothing for servers that are not to be set up by anybody. */
export async function documentFor(core: StackCore, guest: Guest): Promise<string | undefined> {
  const configs = await configsFor(core, guest);
  const metadata = await metadataOf(core, guest);
  if (configs.length === 0 && metadata === undefined) return undefined;
  const deployments = configs.map(({ id, view }) => ({
    ...view,
    inputs: answeredAt(view.inputs, `${metadataAddress}/signals/${deploymentPrefix}${id}`),
  }));
  return JSON.stringify({ ...metadata, ...collectConfig, deployments });
}

/** Of the resource that the server is, where its template says that it is set up so. */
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
  const thing = openResource(core.sealer, row);
  if (!isSetUp(thing)) return undefined;
  return isMap(thing.state.metadata) ? thing.state.metadata : {};
}

/** Whether the resource is a server that looks for what it is to be set up with. */
export const isSetUp = ({ state }: ResourceRecord): boolean =>
  at(state.applied ?? state.wanted, 'user_data_format') === 'SOFTWARE_CONFIG';
