/** The deployment of a stack resource. It has the resource's id and its own derived config. */
import { deleteRows, insertRows } from '#core/state';
import type { StackCore } from '../core.ts';
import { configRow } from '../resource-runtime/configs.ts';
import { rowIdOf } from '../resource-runtime/state.ts';
import type { DeploymentRow } from '../tables.ts';
import type { Deployments } from '../types/type.ts';
import { deriveConfig, noSignal } from './inputs.ts';
import { encryptDeployment, findDeployment, openDeployment } from './rows.ts';

export interface DeploymentOwner {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  /** `NAME/ID`. */
  readonly stack: string;
  readonly action: string;
  readonly revision: number;
}

export function deploymentsFor(core: StackCore, owner: DeploymentOwner): Deployments {
  const { id, projectId, action, revision } = owner;
  const configId = rowIdOf(id, action, revision);
  const deleteConfig = async (config: string, withRow: boolean) =>
    await core.change(async (tx) => {
      await deleteRows(tx, 'stack_config', { id: config });
      if (withRow) await deleteRows(tx, 'stack_deployment', { id });
    });
  return {
    ensure: async ({ serverId, transport, inputs, config }) => {
      const known = await findDeployment(core.db, projectId, id);
      // This is a retry, and the guest may have replied already.
      if (known?.config_id === configId) return;
      const context = { id, serverId, transport, action, stack: owner.stack, resource: owner.name };
      const waits = transport !== noSignal;
      const row: DeploymentRow = {
        id,
        project_id: projectId,
        server_id: serverId,
        config_id: configId,
        action,
        status: waits ? 'IN_PROGRESS' : 'COMPLETE',
        reason: waits ? 'Deploy data available' : 'Not waiting for outputs signal',
        content: encryptDeployment(core, id, { inputs, outputs: null }),
        created_at_us: core.nowUs(),
        updated_at_us: known === undefined ? null : core.nowUs(),
      };
      const { id: _, created_at_us: _created, ...changing } = row;
      await core.change(async (tx) => {
        await insertRows(
          tx,
          'stack_config',
          configRow(core, projectId, configId, deriveConfig(config, inputs, context)),
        );
        await tx
          .insertInto('stack_deployment')
          .values(row)
          .onConflict((conflict) => conflict.column('id').doUpdateSet(changing))
          .execute();
      });
      if (known !== undefined) await deleteConfig(known.config_id, false);
    },
    state: async () => {
      const row = await findDeployment(core.db, projectId, id);
      if (row === undefined) return undefined;
      const { status, reason } = row;
      return { status, reason, outputs: openDeployment(core, row).outputs ?? {} };
    },
    remove: async () => {
      const row = await findDeployment(core.db, projectId, id);
      if (row !== undefined) await deleteConfig(row.config_id, true);
    },
  };
}
