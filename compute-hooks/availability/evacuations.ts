/** Evacuates the servers of fenced hosts, and records why some must wait. */

import { isFailure, isRecent, messageOf } from '#common';
import { findRow } from '#core/state';
import type { ComputeCore, Tx } from '../core.ts';
import { parseFlavor } from '../guests/flavor-spec.ts';
import { beginEvacuation, reschedule } from '../resources/actions/moves.ts';
import { findServer } from '../rows.ts';
import type { ServerRow } from '../tables.ts';
import { findObstacle, hasGuest, ownerOf, serversOn } from './eligibility.ts';
import type { FencedServers } from './host-recovery.ts';

export interface WaitingServer {
  readonly id: string;
  readonly host: string;
  readonly reason: string;
}

const roundMs = 5_000;
/** An evacuation that failed before the server left is repeated after this time. */
const retryUs = 60_000_000;

export class Evacuations implements FencedServers {
  private readonly core: ComputeCore;
  private readonly rounds = new Map<string, { atMs: number; waiting: WaitingServer[] }>();

  constructor(core: ComputeCore) {
    this.core = core;
  }

  /** From the last evacuation round of each host that is still fenced. */
  waiting(): WaitingServer[] {
    return [...this.core.fenced].flatMap((host) => this.rounds.get(host)?.waiting ?? []);
  }

  async isEmpty(host: string): Promise<boolean> {
    return !(await serversOn(this.core.db, host)).some(hasGuest);
  }

  async isDue(host: string): Promise<boolean> {
    const last = this.rounds.get(host);
    if (last === undefined) return true;
    if (this.core.clock.monotonicMs() - last.atMs < roundMs) return false;
    return last.waiting.length > 0 || !(await this.isEmpty(host));
  }

  async evacuate(host: string): Promise<void> {
    const { core } = this;
    if (!core.fenced.has(host)) core.log.warn({ host }, 'fenced a host whose lease has expired');
    core.fenced.add(host);
    const waiting: WaitingServer[] = [];
    for (const server of await serversOn(core.db, host)) {
      const reason = await this.evacuateOne(server).catch((error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        return messageOf(error);
      });
      if (reason !== undefined) waiting.push({ host, reason, id: server.id });
    }
    this.rounds.set(host, { waiting, atMs: core.clock.monotonicMs() });
  }

  private async evacuateOne(server: ServerRow): Promise<string | undefined> {
    const { core } = this;
    if (await core.operations.restore.holdsDeletions())
      return 'the database was restored from a backup; finish the recovery first';
    if (server.operation_id !== null) return await this.endOperation(server, server.operation_id);
    if (!hasGuest(server)) return undefined;
    const failedAtUs = (server.operation_kind === 'server.evacuate' && server.failed_at_us) || 0;
    if (isRecent(core.clock, failedAtUs, retryUs))
      return `its evacuation failed: ${server.failure}`;
    const obstacle = await findObstacle(core, server);
    if (obstacle !== undefined) return obstacle;
    await core.changeOf(server.project_id, async (transaction) => {
      const now = await findServer(transaction, server.id);
      if (now?.operation_id !== null || now.updated_at_us !== server.updated_at_us) return;
      const target = await this.schedule(transaction, now);
      await beginEvacuation(core, transaction, ownerOf(core, now), { server: now, ...target });
    });
    return undefined;
  }

  /** An operation is rolled back first: later its undo steps would act on the new host. */
  private async endOperation(server: ServerRow, id: string): Promise<string | undefined> {
    const { operations, db } = this.core;
    if (server.operation_kind === 'server.delete') return undefined;
    const move = await findRow(db, 'compute_migration', { id }, ['kind', 'source_host']);
    if (move?.kind === 'evacuation' && move.source_host === server.host) return undefined;
    await operations.cancel(id);
    return `its operation ${id} is being rolled back`;
  }

  /** Prefers the server's own availability zone. */
  private async schedule(
    transaction: Tx,
    server: ServerRow,
  ): Promise<{ host: string; zone: string }> {
    const spec = { flavor: parseFlavor(server.flavor_json), avoidHosts: [server.host ?? ''] };
    try {
      return await reschedule(this.core, transaction, server, { ...spec, zone: server.zone });
    } catch (error) {
      if (!isFailure(error, 'invalid')) throw error;
      return await reschedule(this.core, transaction, server, spec);
    }
  }

  /** An evacuation that is running or has failed may have revoked the guest's disks already. */
  async keptOn(host: string): Promise<string[]> {
    const isLeaving = ({ operation_kind, operation_id, failure }: ServerRow): boolean =>
      operation_kind === 'server.evacuate' && (operation_id !== null || failure !== null);
    const servers = await serversOn(this.core.db, host);
    return servers.filter((server) => !isLeaving(server)).map(({ id }) => id);
  }
}
