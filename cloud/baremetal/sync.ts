/** Periodically records power states, without changing them, and reconnects active nodes' ports. */

import { type BackgroundWork, isFailure } from '#common';
import { findRow, findRows } from '#core/state';
import type { BareMetalCore } from './core.ts';
import { Bmc } from './redfish.ts';
import type { NodeRow } from './tables.ts';
import { reconnect } from './wiring.ts';

const nodesAtOnce = 8;
const errorPrefix = 'Periodic check failed: ';

export const syncWork = (core: BareMetalCore): BackgroundWork => ({
  name: 'bare-metal node sync',
  step: async (signal) => {
    const queue = (await findRows(core.db, 'baremetal_node', {})).values();
    const drain = async () => {
      for (const node of queue) if (!signal.aborted) await syncNode(core, node, signal);
    };
    await Promise.all(Array.from({ length: nodesAtOnce }, drain));
    return 'idle';
  },
});

async function syncNode(core: BareMetalCore, node: NodeRow, signal: AbortSignal): Promise<void> {
  // Another API node may have changed it.
  core.onChange(node.uuid);
  if (node.operation_id !== null || node.provision_state === 'enroll') return;
  let { power_state } = node;
  let last_error = node.last_error?.startsWith(errorPrefix) ? null : node.last_error;
  try {
    await reconnect(core, node.uuid);
    if (node.maintenance === 0) power_state = await new Bmc(core, node, signal).power();
  } catch (error) {
    if (signal.aborted) return;
    if (!isFailure(error)) throw error;
    last_error ??= errorPrefix + error.message;
    // This withdraws the node from scheduling until its BMC answers again.
    if (node.provision_state === 'available') power_state = null;
  }
  if (power_state === node.power_state && last_error === node.last_error) return;
  await core.change(async (transaction) => {
    const current = await findRow(transaction, 'baremetal_node', { uuid: node.uuid });
    if (current?.updated_at_us === node.updated_at_us)
      await core.update(transaction, node.uuid, { power_state, last_error });
  });
}
