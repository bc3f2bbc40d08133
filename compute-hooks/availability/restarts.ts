/** Restarts guests after a reboot or power loss, unless they were evacuated meanwhile. */
import type { ComputeCore, ComputeHost } from '../core.ts';
import { begin } from '../operations.ts';
import { findServer } from '../rows.ts';
import { isBroken } from '../status.ts';
import type { ServerRow } from '../tables.ts';
import { isOptedOut, ownerOf } from './eligibility.ts';

/** For a running server without a guest. False if it should be marked as shut off. */
export async function restartLostGuest(
  core: ComputeCore,
  host: ComputeHost,
  server: ServerRow,
): Promise<boolean> {
  if (host.hasShutDown === undefined || isOptedOut(server) || isBroken(server)) return false;
  if (server.power === 'paused') return false;
  const { restore } = core.operations;
  // Storage can be slow after a reboot. A later reconciliation decides.
  if (!restore.isChecked && (await restore.recovery()) === undefined) return true;
  // In a restored database, the server may in fact run elsewhere.
  if (await restore.holdsDeletions()) return false;
  const hasShutDown = await host.hasShutDown(server.id);
  if (hasShutDown === 'host-stopping') return true;
  if (hasShutDown) return false;
  await core.change(async (transaction) => {
    const now = await findServer(transaction, server.id);
    if (now?.operation_id !== null || now.updated_at_us !== server.updated_at_us) return;
    await begin(core, transaction, ownerOf(core, now), {
      server: now,
      kind: 'server.reboot-hard',
      action: 'reboot',
      workflow: 'server.change',
      input: { serverId: now.id, change: 'restart', input: {} },
    });
  });
  return true;
}
