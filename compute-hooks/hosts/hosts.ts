/** Host registration and heartbeats, and reconciliation of servers with their guests. */

import { messageOf, reportFailure, reportSuccess, type Timer } from '#common';
import { unlessMissing } from '#core/operations';
import { findRow, type State } from '#core/state';
import { isPoweredOn } from '../availability/eligibility.ts';
import { restartLostGuest } from '../availability/restarts.ts';
import type { ComputeCore, ComputeHost } from '../core.ts';
import type { GuestState } from '../drivers/driver.ts';
import { guestSpec } from '../guests/guest-spec.ts';
import { findServer } from '../rows.ts';
import { changeServers } from '../server-rows.ts';
import type { ComputeTables } from '../tables.ts';
import { hostReport } from './host-views.ts';
import { reclaimServers } from './reclaim.ts';

const beatMs = 10_000;
const beatsPerReconcile = 6;

export class HostRegistry {
  private readonly core: ComputeCore;
  private readonly unwatch = new Map<string, () => void>();
  private timer: Timer | undefined;
  private closed = false;
  private beats = 0;
  private working: Promise<void> = Promise.resolve();

  constructor(core: ComputeCore) {
    this.core = core;
  }

  async open(): Promise<void> {
    for (const host of this.core.hosts.values()) await this.take(host);
    this.beatLater();
  }

  private async take(host: ComputeHost): Promise<void> {
    await register(this.core, host);
    const stop = host.hypervisor.watch((state) => {
      this.working = this.working.then(() => this.onGuestState(host, state));
    });
    this.unwatch.set(host.name, stop);
  }

  /** Registers a connected host. The returned function is a no-op once the host has rejoined. */
  async join(host: ComputeHost): Promise<() => void> {
    const { hosts } = this.core;
    await this.take(host);
    hosts.set(host.name, host);
    this.core.fenced.delete(host.name);
    // It may wait for the network, which may wait for other hosts to join.
    void this.reconcileOne(host);
    return () => {
      if (hosts.get(host.name) !== host) return;
      hosts.delete(host.name);
      this.unwatch.get(host.name)?.();
      this.unwatch.delete(host.name);
    };
  }

  async reconcile(): Promise<void> {
    for (const host of this.core.hosts.values()) await this.reconcileOne(host);
    try {
      await reclaimServers(this.core);
      reportSuccess(this.core.observers, { name: 'deleted server cleanup' });
    } catch (error) {
      reportFailure(this.core.observers, { name: 'deleted server cleanup' }, error);
      this.core.log.warn(
        { err: error },
        `could not reclaim soft-deleted servers: ${messageOf(error)}`,
      );
    }
  }

  private async reconcileOne(host: ComputeHost): Promise<void> {
    const work = { name: 'guest reconciliation', subject: `host ${host.name}` };
    try {
      await register(this.core, host);
      await reconcileHost(this.core, host);
      reportSuccess(this.core.observers, work);
    } catch (error) {
      reportFailure(this.core.observers, work, error);
      this.core.log.warn(
        { err: error, host: host.name },
        `could not reconcile guests: ${messageOf(error)}`,
      );
    }
  }

  private beatLater(): void {
    if (this.closed) return;
    this.timer = this.core.clock.after(beatMs, () => {
      this.beats++;
      this.working = this.working
        .then(() => this.beat())
        .then(() => (this.beats % beatsPerReconcile === 0 ? this.reconcile() : undefined))
        .then(() => this.beatLater());
    });
  }

  private async beat(): Promise<void> {
    const names = [...this.core.hosts.keys()];
    if (names.length === 0 || this.closed) return;
    try {
      await this.core.db
        .updateTable('compute_host')
        .set({ seen_at_us: this.core.clock.latestUs() })
        .where('name', 'in', names)
        .execute();
      reportSuccess(this.core.observers, { name: 'host heartbeat' });
    } catch (error) {
      reportFailure(this.core.observers, { name: 'host heartbeat' }, error);
      this.core.log.warn(
        { err: error },
        `could not record the host heartbeat: ${messageOf(error)}`,
      );
    }
  }

  private async onGuestState(host: ComputeHost, { id, power }: GuestState): Promise<void> {
    if (power !== 'off' || this.closed) return;
    try {
      // A host reports shutdowns with a delay, during which the server may have restarted.
      if (host.hasShutDown && (await host.hypervisor.power(id)) !== 'off') return;
      await markShutOff(this.core, host, id);
    } catch (error) {
      this.core.log.warn(
        { err: error, server: id },
        `could not record the shutdown of a guest: ${messageOf(error)}`,
      );
    }
  }

  async close(): Promise<void> {
    this.closed = true;
    this.timer?.cancel();
    for (const stop of this.unwatch.values()) stop();
    await this.working;
  }
}

/** Marks a server shut off after its guest stopped, unless an operation is running on it. */
async function markShutOff(core: ComputeCore, host: ComputeHost, id: string): Promise<void> {
  await core.change((transaction) =>
    changeServers(
      core,
      transaction,
      (row) => [
        row.and({ id, host: host.name, made: 1 }),
        row('power', 'in', ['running', 'paused']),
        row('operation_id', 'is', null),
      ],
      { power: 'stopped', updated_at_us: core.clock.latestUs() },
    ),
  );
}

/** Reads rows before guests, and rechecks each difference, because servers change meanwhile. */
async function reconcileHost(core: ComputeCore, host: ComputeHost): Promise<void> {
  const servers = await serversAt(core, host.name);
  const guests = new Map((await host.hypervisor.list()).map(({ id, power }) => [id, power]));
  for (const listed of servers) {
    // Reread, because the server may have moved while earlier ones were processed.
    const server = listed.operation_id === null ? await findServer(core.db, listed.id) : undefined;
    if (server === undefined || server.deleted_at_us !== null) continue;
    if (server.operation_id !== null || server.made === 0 || server.host !== host.name) continue;
    if ((guests.get(server.id) ?? 'off') === 'off') {
      if (!isPoweredOn(server) || (await host.hypervisor.power(server.id)) !== 'off') continue;
      if (!(await restartLostGuest(core, host, server))) await markShutOff(core, host, server.id);
    }
    // Exports a running guest's disks again, in case the host's gateway lost the exports.
    else await guestSpec(core, server);
  }
  // A restored database is missing the servers that were created or moved since the backup.
  if (await core.operations.restore.holdsDeletions()) return;
  const known = new Set((await serversAt(core, host.name)).map(({ id }) => id));
  for (const id of guests.keys()) {
    if (known.has(id)) continue;
    core.log.info({ server: id, host: host.name }, 'removing a guest that belongs to no server');
    await host.hypervisor.remove(id);
  }
  const { network } = host;
  if (network === undefined || network.status().state !== 'ready') return;
  const plugged = await network.plugged();
  const still = new Set((await serversAt(core, host.name)).map(({ id }) => id));
  for (const { portId, deviceId } of plugged)
    if (
      !still.has(deviceId) &&
      !(deviceId.startsWith('node-') && (await isBound(core, portId, host)))
    )
      await network.unplug(portId);
}

/** The port of a bare-metal node is bound to a host before it is plugged there. */
async function isBound(
  { ports }: ComputeCore,
  portId: string,
  host: ComputeHost,
): Promise<boolean> {
  return ports !== undefined && (await unlessMissing(ports.get(portId)))?.host === host.name;
}

/** Servers with a running operation are left to it; a migrating one is on two hosts. */
function serversAt(core: ComputeCore, hostName: string) {
  return core.db
    .selectFrom('compute_server')
    .selectAll()
    .where((where) =>
      where.or([where('host', '=', hostName), where('operation_id', 'is not', null)]),
    )
    .where('deleted_at_us', 'is', null)
    .execute();
}

/** Updates the host's inventory, and increments its generation only if it has changed. */
async function register(core: ComputeCore, host: ComputeHost): Promise<void> {
  const facts = await host.hypervisor.facts();
  const space = await host.space();
  const now = core.clock.latestUs();
  const row = {
    type: facts.type,
    version: facts.version,
    vcpus: facts.vcpus,
    memory_mib: facts.memoryMib,
    disk_gib: Math.floor(space.totalBytes / 2 ** 30),
    facts_json: JSON.stringify({
      zone: host.zone,
      address: host.address,
      cpu: facts.cpu,
      capabilities: facts.capabilities,
      drivers: facts.drivers,
      resources: facts.resources,
      traits: facts.traits,
      problem: facts.problem ?? null,
      unlimited: facts.unlimited ?? null,
    }),
    seen_at_us: now,
  };
  const before = await findRow(core.db, 'compute_host', { name: host.name });
  const same = (Object.keys(row) as (keyof typeof row)[]).every(
    (column) => column === 'seen_at_us' || before?.[column] === row[column],
  );
  await core.db
    .insertInto('compute_host')
    .values({
      ...row,
      id: core.newId(),
      name: host.name,
      disabled: 0,
      disabled_reason: null,
      forced_down: 0,
      created_at_us: now,
      generation: 0,
    })
    .onConflict((conflict) =>
      conflict.column('name').doUpdateSet((column) => ({
        ...row,
        generation: column('compute_host.generation', '+', same ? 0 : 1),
      })),
    )
    .execute();
  if (facts.problem !== undefined && !same) core.log.warn({ host: host.name }, facts.problem);
}

export interface HostSummary {
  readonly name: string;
  readonly accelerator: string;
  /** Why resource limits are not enforced on its guests. */
  readonly unlimited: string | null;
  readonly problem: string | null;
}

export async function hostSummaries({ db }: State): Promise<HostSummary[]> {
  const hosts = await db
    .$extendTables<ComputeTables>()
    .selectFrom('compute_host')
    .select(['name', 'facts_json'])
    .where('type', '<>', 'ironic')
    .orderBy('name')
    .execute();
  return hosts.map((row) => {
    const { cpu, unlimited = null, problem = null } = hostReport(row);
    return { name: row.name, accelerator: cpu.accelerator, unlimited, problem };
  });
}
