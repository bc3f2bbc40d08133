/** Queries and encryption for software deployment rows. */
import { sql } from 'kysely';
import { findRow } from '#core/state';
import type { Db, StackCore, Tx } from '../core.ts';
import type { DeploymentRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import { limitExceeded } from '../template/meter.ts';
import type { ValueMap } from '../template/value-types.ts';

export interface DeploymentContent {
  readonly inputs: ValueMap;
  readonly outputs: ValueMap | null;
}

export const openDeployment = (
  { sealer }: Pick<StackCore, 'sealer'>,
  { id, content }: Pick<DeploymentRow, 'id' | 'content'>,
): DeploymentContent => parseJson<DeploymentContent>(sealer.open(id, content));

export const encryptDeployment = (
  { sealer }: Pick<StackCore, 'sealer'>,
  id: string,
  content: DeploymentContent,
): string => sealer.seal(id, JSON.stringify(content));

export const findDeployment = (
  db: Db | Tx,
  projectId: string,
  id: string,
): Promise<DeploymentRow | undefined> =>
  findRow(db, 'stack_deployment', { id, project_id: projectId });

const ofServer = (db: Db, projectId: string, serverId: string | undefined) => {
  const mine = db.selectFrom('stack_deployment as d').where('d.project_id', '=', projectId);
  return serverId === undefined ? mine : mine.where('d.server_id', '=', serverId);
};

/** The rows include inputs and outputs, so their size is checked before they are read. */
export async function deploymentsOf(
  core: StackCore,
  projectId: string,
  serverId?: string,
): Promise<DeploymentRow[]> {
  const query = ofServer(core.db, projectId, serverId);
  const size = await query.select(sql`sum(length(d.content))`.as('bytes')).executeTakeFirst();
  checkSize(core, size?.bytes, 'List them by server_id, or delete some.');
  return await query.selectAll().orderBy('created_at_us').orderBy('id').execute();
}

/** Returns each deployment of a server with its config. A shared config is repeated. */
export async function configsOfServer(core: StackCore, projectId: string, serverId: string) {
  const query = ofServer(core.db, projectId, serverId).innerJoin('stack_config as c', (join) =>
    join.onRef('c.id', '=', 'd.config_id').onRef('c.project_id', '=', 'd.project_id'),
  );
  const size = await query.select(sql`sum(length(c.content))`.as('bytes')).executeTakeFirst();
  checkSize(core, size?.bytes, 'Delete some deployments of the server.');
  return await query
    .selectAll('c')
    .select('d.id as deployment_id')
    .orderBy('d.created_at_us')
    .orderBy('d.id')
    .execute();
}

function checkSize({ settings }: StackCore, bytes: unknown, remedy: string): void {
  if (Number(bytes) > settings.requestBytesMax)
    throw limitExceeded(
      `The software deployments have more than ${settings.requestBytesMax} bytes. ${remedy}`,
    );
}
