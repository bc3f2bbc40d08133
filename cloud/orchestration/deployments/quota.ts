/** The quota of software configs and deployments. Those of stacks count but are never refused. */
import type { StackCore, Tx } from '../core.ts';
import { limitExceeded } from '../template/meter.ts';

const kinds = {
  stack_config: ['software configs', 'configsPerProject'],
  stack_deployment: ['software deployments', 'deploymentsPerProject'],
} as const;

export async function checkQuota(
  { settings }: StackCore,
  tx: Tx,
  table: keyof typeof kinds,
  projectId: string,
): Promise<void> {
  const [what, setting] = kinds[table];
  const max = settings[setting];
  const { count } = await tx
    .selectFrom(table)
    .select((select) => select.fn.countAll<number>().as('count'))
    .where('project_id', '=', projectId)
    .executeTakeFirstOrThrow();
  if (max >= 0 && Number(count) >= max)
    throw limitExceeded(
      `You have reached the maximum ${what} per project, ${max} (orchestration.${setting}). Please delete some ${what}.`,
    );
}
