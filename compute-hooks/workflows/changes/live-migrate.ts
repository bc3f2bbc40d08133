/**
 * Live migration. Disks are not copied: both hosts reach them over NBD, with separate credentials.
 *
 *  1. The destination plugs the ports, opens the disks and starts a paused guest.
 *  2. Memory is copied. The source guest then pauses, flushes and sends the rest.
 *  3. The row is switched to the destination. This is the point of no return.
 *  4. The source guest is removed and its credentials revoked, which closes its connections.
 *     Invariant: the source cannot write once the destination resumes, even if its host hangs.
 *  5. The destination resumes the guest, and the ports are bound there.
 *
 * An interruption before step 3 rolls back, and one after it rolls forward. If a retry finds that
 * the memory was sent but never arrived, the source has the only copy and resumes.
 */

import { messageOf } from '#common';
import { findRow } from '#core/state';
import type { ComputeCore, Tx } from '../../core.ts';
import type { GuestSpec, TransferOptions } from '../../drivers/driver.ts';
import { destinationSpec, unplugPortsAt } from '../../guests/guest-spec.ts';
import { attachmentOf, disksOf, portsOf } from '../../rows.ts';
import { claim, claimOf, release } from '../../scheduler.ts';
import type { ServerRow } from '../../tables.ts';
import { ignoreMissing } from '../missing.ts';
import type { Change, ChangeStep } from './change.ts';

const consoleBytesMax = 1024 * 1024;

export const liveChanges: Readonly<Record<string, Change>> = {
  'live-migrate': {
    run: async (core, step) => {
      const { server, input, operation, signal } = step;
      const [from, to] = [String(input.from), String(input.host)];
      if (server.host !== to) {
        if (!(await core.host(from).hypervisor.hasGone(server.id))) await copy(core, step);
        await core.host(to).hypervisor.received(server.id, signal);
        signal.throwIfAborted();
        await step.write({ host: to });
      }
      await handOver(core, { ...server, host: to }, from);
      core.moving.delete(operation.id);
      return {
        row: { host: to },
        commit: (transaction) => release(transaction, operation.id),
      };
    },
    undo: async (core, { server, input, write, operation }) => {
      core.moving.delete(operation.id);
      const [from, to] = [String(input.from), String(input.host)];
      if (server.host === to) return rollForward(core, server, { from, write });
      if (!core.fenced.has(to)) await core.host(to).hypervisor.remove(server.id);
      await settle(core, server, 'present');
      await unplugPortsAt(core, server, to);
      for (const port of await portsOf(core.db, server.id))
        await core.ports?.bindNext(port.port_id, undefined);
      if (core.fenced.has(from)) return;
      const { hypervisor } = core.host(server.host);
      if ((await hypervisor.power(server.id)) === 'off') await recordLoss(core, server, write);
      else if (server.power === 'running') await hypervisor.resume(server.id);
    },
    failed: async (core, transaction, { serverId, input, operation }) => {
      await release(transaction, operation.id);
      await claimCurrentHost(core, transaction, { serverId, host: String(input.host) });
    },
  },
};

export async function claimCurrentHost(
  core: ComputeCore,
  transaction: Tx,
  spec: { readonly serverId: string; readonly host: string },
): Promise<void> {
  const { serverId } = spec;
  const server = await findRow(transaction, 'compute_server', { id: serverId });
  if (server === undefined || server.host === spec.host) return;
  const host = await findRow(transaction, 'compute_host', { name: server.host ?? '' }, ['id']);
  if (host !== undefined) await claim(core, transaction, host.id, claimOf(server));
}

async function copy(core: ComputeCore, step: ChangeStep): Promise<void> {
  const { server, input, signal, operation } = step;
  const { hypervisor: source, direct } = core.host(server.host);
  const target = core.host(String(input.host));
  const spec: GuestSpec = {
    ...(await destinationSpec(core, server, target)),
    places: await source.places(server.id),
  };
  const console = await source.consoleLog(server.id, consoleBytesMax);
  const sending: TransferOptions = {
    signal,
    progress: (now) => {
      core.moving.set(operation.id, now);
      step.progress(now.doneBytes, now.totalBytes, 'bytes');
    },
  };
  if (direct !== undefined && target.direct !== undefined) {
    await target.direct.expect(spec, { console });
    await direct.send(server.id, target.direct, sending);
  } else await source.send(server.id, await target.hypervisor.receive(spec, { console }), sending);
}

/** Rolls forward after the point of no return, even if the destination's guest is lost. */
async function rollForward(
  core: ComputeCore,
  server: ServerRow,
  { from, write }: Pick<ChangeStep, 'write'> & { readonly from: string },
): Promise<void> {
  // The destination is fenced, so the server will be evacuated from it.
  if (core.fenced.has(server.host ?? ''))
    return handOver(core, { ...server, power: 'stopped' }, from);
  const isLost = (await core.host(server.host).hypervisor.power(server.id)) === 'off';
  if (isLost) await recordLoss(core, server, write);
  await handOver(core, isLost ? { ...server, power: 'stopped' } : server, from);
}

/** If the host can tell that the guest ended with its machine, reconciliation restarts it. */
async function recordLoss(
  core: ComputeCore,
  server: ServerRow,
  write: ChangeStep['write'],
): Promise<void> {
  if (core.host(server.host).hasShutDown === undefined) await write({ power: 'stopped' });
}

async function handOver(core: ComputeCore, server: ServerRow, from: string): Promise<void> {
  // If the source is unreachable, its guest is paused and the gateway fences it.
  await leaving(core, server, from, () => core.host(from).hypervisor.remove(server.id));
  await settle(core, server, 'next');
  for (const disk of await disksOf(core.db, server.id))
    if (disk.kind === 'volume' && server.host !== null)
      await core.volumes?.connect(attachmentOf(disk), {
        host: server.host,
        mountpoint: `/dev/${disk.device}`,
      });
  if (server.power === 'running') await core.host(server.host).hypervisor.resume(server.id);
  for (const port of await portsOf(core.db, server.id))
    await core.ports?.bind(port.port_id, server.host ?? '');
  await leaving(core, server, from, () => unplugPortsAt(core, server, from));
}

async function leaving(
  core: ComputeCore,
  server: ServerRow,
  from: string,
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    core.log.warn(
      { server: server.id, host: from },
      `could not clean up the source host of a live migration: ${messageOf(error)}`,
    );
  }
}

async function settle(
  core: ComputeCore,
  server: ServerRow,
  keep: 'next' | 'present',
): Promise<void> {
  for (const disk of await disksOf(core.db, server.id))
    await ignoreMissing(() =>
      core.engine.settleAttachment(disk.volume_id, attachmentOf(disk), keep),
    );
}
