/** Changes a node's power state. */
import Type, { type Static } from 'typebox';
import { conflict } from '#core/api';
import { declareWorkflow, type Operation, type Workflow } from '#core/operations';
import { findRow, tablesOf } from '#core/state';
import { type BareMetalCore, getNode, labelOf, type Tx } from '../core.ts';
import { Bmc } from '../redfish.ts';
import type { BareMetalTables, PowerState } from '../tables.ts';
import { type Requester, requireReady, requireUnlocked } from '../transitions.ts';

export const PowerTarget = Type.Enum([
  'power on',
  'power off',
  'rebooting',
  'soft power off',
  'soft rebooting',
]);
export const softTimeoutSMax = 3600;

const Input = Type.Object({
  nodeId: Type.String(),
  target: PowerTarget,
  /** The time allowed for a clean shutdown. Then a soft target fails, and others cut the power. */
  graceMs: Type.Number(),
});
export type PowerChange = Static<typeof Input>;

const endOf = ({ target }: PowerChange): PowerState =>
  target.endsWith('off') ? 'power off' : 'power on';

export async function beginPowerChange(
  core: BareMetalCore,
  transaction: Tx,
  input: PowerChange,
  requester: Requester = {},
): Promise<Operation> {
  const node = await getNode(transaction, input.nodeId);
  requireUnlocked(node);
  await requireReady(transaction, node, 'none');
  const resource = { type: 'baremetal-node', id: node.uuid };
  const operation = await core.parts.operations.start(
    { ...requester, workflow: 'node.power', input, resource },
    transaction,
  );
  await core.update(transaction, node.uuid, {
    operation_id: operation.id,
    target_power_state: endOf(input),
    last_error: null,
  });
  return operation;
}

export const powerWorkflow = (core: BareMetalCore): Workflow =>
  declareWorkflow({
    name: 'node.power',
    input: Input,
    steps: [
      {
        name: 'off',
        timeoutMs: (softTimeoutSMax + 300) * 1_000,
        retriesMax: 3,
        run: async ({ input: { nodeId, target, graceMs }, signal }) => {
          if (target === 'power on') return undefined;
          const node = await getNode(core.db, nodeId);
          const bmc = new Bmc(core, node, signal);
          if (graceMs > 0 && (await bmc.shutDown(graceMs))) return undefined;
          if (target.startsWith('soft'))
            throw conflict(
              `Node ${labelOf(node)} did not shut down in ${graceMs / 1_000} s. Repeat the request without --soft.`,
            );
          await bmc.setPower('power off');
          return undefined;
        },
      },
      {
        name: 'on',
        timeoutMs: 300_000,
        retriesMax: 3,
        run: async ({ input, signal }) => {
          if (endOf(input) === 'power on')
            await new Bmc(core, await getNode(core.db, input.nodeId), signal).setPower('power on');
          return undefined;
        },
      },
    ],
    ended: async (untyped, { id, state, error }, input) => {
      const transaction = tablesOf<BareMetalTables>(untyped);
      if (!(await findRow(transaction, 'baremetal_node', { uuid: input.nodeId, operation_id: id })))
        return;
      await core.update(transaction, input.nodeId, {
        operation_id: null,
        target_power_state: null,
        ...(state === 'succeeded'
          ? { power_state: endOf(input) }
          : { last_error: error?.message ?? 'The power change was cancelled.' }),
      });
    },
  });
