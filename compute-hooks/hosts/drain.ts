/** Drains a host. A preview runs the scheduler in a transaction that is rolled back. */

import { isFailure } from '#common';
import { findRow } from '#core/state';
import { memoryOf, serversByAge } from '../availability/eligibility.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { missing } from '../failures.ts';
import { parseFlavor } from '../guests/flavor-spec.ts';
import type { Initiator } from '../operations.ts';
import { beginLiveMigration, beginRelocation, reschedule } from '../resources/actions/moves.ts';
import { serverStatus, vmState } from '../status.ts';
import type { ServerRow } from '../tables.ts';
import { type DestinationCheck, destinationCheck } from './live-compatibility.ts';

export interface DrainedServer {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  readonly status: string;
  /** Undefined if the server cannot move. */
  readonly way?: 'live' | 'off';
  readonly to?: string;
  readonly reason?: string;
}

const ways: Readonly<Record<string, 'live' | 'off'>> = {
  active: 'live',
  paused: 'live',
  stopped: 'off',
  'soft-delete': 'off',
};

export async function planDrain(core: ComputeCore, host: string): Promise<DrainedServer[]> {
  await refuseUnknown(core, host);
  const leaving = await serversAt(core, host);
  const checks = new Map<string, Promise<DestinationCheck>>();
  for (const server of leaving)
    if (server.operation_id === null && ways[vmState(server)] === 'live')
      checks.set(server.id, destinationCheck(core, server));
  // Calls the host before the transaction. A failure becomes that server's reason below.
  await Promise.allSettled(checks.values());
  try {
    return await core.change(async (transaction) => {
      const planned: DrainedServer[] = [];
      for (const server of leaving)
        planned.push(
          await moved(server, async () =>
            placed(core, transaction, server, await checks.get(server.id)),
          ),
        );
      throw new PreviewRollback(planned);
    });
  } catch (error) {
    if (error instanceof PreviewRollback) return error.planned;
    throw error;
  }
}

/** Starts one operation per server. A server that cannot move is returned with the reason. */
export async function drainHost(
  core: ComputeCore,
  host: string,
  initiator: Initiator,
): Promise<DrainedServer[]> {
  await refuseUnknown(core, host);
  const begun: DrainedServer[] = [];
  for (const server of await serversAt(core, host))
    begun.push(await drainServer(core, server, initiator));
  return begun;
}

export function drainServer(
  core: ComputeCore,
  server: ServerRow,
  initiator: Initiator,
): Promise<DrainedServer> {
  const begin = ways[vmState(server)] === 'live' ? beginLiveMigration : beginRelocation;
  return moved(server, () => begin(core, initiator, server));
}

class PreviewRollback extends Error {
  readonly planned: DrainedServer[];

  constructor(planned: DrainedServer[]) {
    super('Rolls back the preview of a host drain');
    this.planned = planned;
  }
}

async function moved(server: ServerRow, go: () => Promise<string>): Promise<DrainedServer> {
  const { id, name, project_id: projectId } = server;
  const seen = { id, name, projectId, status: serverStatus(server) };
  const way = ways[vmState(server)];
  if (server.operation_id !== null)
    return {
      ...seen,
      reason: 'Another operation is in progress on the server. Retry when it has finished',
    };
  if (way === undefined)
    return {
      ...seen,
      reason: `A server in status ${seen.status} cannot be migrated. Return it to ACTIVE or SHUTOFF first`,
    };
  try {
    return { ...seen, way, to: await go() };
  } catch (error) {
    if (!isFailure(error) || !['invalid', 'conflict', 'missing'].includes(error.kind)) throw error;
    return { ...seen, reason: error.message };
  }
}

async function placed(
  core: ComputeCore,
  transaction: Tx,
  server: ServerRow,
  check: DestinationCheck | undefined,
): Promise<string> {
  const flavor = parseFlavor(server.flavor_json);
  const avoidHosts = server.host === null ? [] : [server.host];
  return (await reschedule(core, transaction, server, { flavor, avoidHosts, check })).host;
}

async function refuseUnknown(core: ComputeCore, name: string): Promise<void> {
  const row = await findRow(core.db, 'compute_host', { name }, ['id']);
  if (row === undefined)
    throw missing(
      `Compute host ${name.slice(0, 255)} was not found. List hosts with pileus host list`,
    );
}

/** Largest first, because those are the hardest to place. */
async function serversAt(core: ComputeCore, host: string): Promise<ServerRow[]> {
  return (await serversByAge(core.db, host)).sort((a, b) => memoryOf(b) - memoryOf(a));
}
