/** Records a guest's signal for a deployment: its outputs and its status. */
import type { StackCore, Tx } from '../core.ts';
import { findConfig, openConfig } from '../resource-runtime/configs.ts';
import type { DeploymentRow } from '../tables.ts';
import { at, isMap, mapsIn, textOf } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import { encryptDeployment, openDeployment } from './rows.ts';

const always = ['deploy_stdout', 'deploy_stderr', 'deploy_status_code'];

/** Returns the reason for the event, or undefined if the deployment is not in progress. */
export async function signalDeployment(
  core: StackCore,
  tx: Tx,
  row: DeploymentRow,
  details: Value,
): Promise<string | undefined> {
  if (row.status !== 'IN_PROGRESS') return undefined;
  const body = isMap(details) ? details : {};
  const config = await findConfig({ db: tx }, row.project_id, row.config_id);
  const declared = config === undefined ? [] : openConfig(core, config).outputs;
  const outputs: Record<string, Value> = { ...openDeployment(core, row).outputs };
  const why: string[] = [];
  const code = textOf(at(body, 'deploy_status_code') ?? 0);
  if (code !== '0')
    why.push(`deploy_status_code : Deployment exited with non-zero status code: ${code}`);
  for (const output of mapsIn(declared)) {
    const name = textOf(at(output, 'name') ?? '');
    const value = at(body, name);
    if (value === undefined) continue;
    outputs[name] = value;
    // Any value of an `error_output` fails the deployment.
    if (at(output, 'error_output') === true) why.push(`${name} : ${textOf(value)}`);
  }
  for (const name of always) outputs[name] = at(body, name) ?? null;
  const failed = why.length > 0;
  await tx
    .updateTable('stack_deployment')
    .set({
      status: failed ? 'FAILED' : 'COMPLETE',
      reason: failed ? why.join(', ').slice(0, 2_000) : 'Outputs received',
      content: encryptDeployment(core, row.id, { ...openDeployment(core, row), outputs }),
      updated_at_us: core.nowUs(),
    })
    .where('id', '=', row.id)
    .execute();
  return failed ? `deployment failed (${code})` : 'deployment succeeded';
}
