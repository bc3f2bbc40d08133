/** Deployments: which configuration a server is to be set up with, by whom it was asked, and what came of it. */
import type { Db, StackCore, Tx } from '../core.ts';
import type { DeploymentRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import type { ValueMap } from '../template/value.ts';

export interface DeploymentContent {
  readonly inputs: ValueMap;
  /** Null until the guest has said something. */
  readonly outputs: ValueMap | null;
}

export const openDeployment = (
  { sealer }: Pick<StackCore, 'sealer'>,
  { id, content }: Pick<DeploymentRow, 'id' | 'content'>,
): DeploymentContent => parseJson<DeploymentContent>(sealer.open(id, content));

export const sealDeployment = (
  { sealer }: Pick<StackCore, 'sealer'>,
  id: string,
  content: DeploymentContent,
): string => sealer.seal(id, JSON.stringify(content));

export const findDeployment = (
  db: Db | Tx,
  projectId: string,
  id: string,
): Promise<DeploymentRow | undefined> =>
  db
    .selectFrom('stack_deployment')
    .selectAll()
    .where('id', '=', id)
    .where('project_id', '=', projectId)
    .executeTakeFirst();

export const deploymentsOf = (
  db: Db | Tx,
  projectId: string,
  serverId?: string,
): Promise<DeploymentRow[]> => {
  const mine = db.selectFrom('stack_deployment').selectAll().where('project_id', '=', projectId);
  const wanted = serverId === undefined ? mine : mine.where('server_id', '=', serverId);
  return wanted.orderBy('created_at_us').orderBy('id').execute();
};
