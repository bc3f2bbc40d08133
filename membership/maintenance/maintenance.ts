/**
 * Maintenance of one machine. Each pass follows from the cluster record alone, so the next
 * controller continues it.
 */
import { Failure } from '#common';
import { advice } from '../advice/advice.ts';
import type { MembershipArguments, MembershipResult } from '../call-table.ts';
import type { MaintenanceStatus } from '../call-types.ts';
import type { MemberContext } from '../members/member-interfaces.ts';
import {
  findMaintenance,
  type MaintenanceEntry,
  maintenanceKey,
  refuseOtherWork,
} from '../record/planned-work.ts';
import { getMachine } from '../status/machine-problems.ts';
import type { ControlStatus } from '../status/status-parts.ts';
import { asPending, findStopBlockers, handOver } from './handover.ts';

export class Maintenance {
  private readonly member: MemberContext;
  private pending: readonly string[] = [];

  constructor(member: MemberContext) {
    this.member = member;
  }

  /** May be repeated. A machine that is down already is always accepted. */
  async start(request: MembershipArguments<'maintenance-start'>): Promise<MaintenanceStatus> {
    const { member } = this;
    const { name, leaveServers = false } = request;
    const known = findMaintenance(member.shared);
    const { kind, state } = getMachine(await member.status(), name);
    const entry: MaintenanceEntry = {
      machine: name,
      kind,
      state: 'entering',
      since: known?.since ?? new Date(member.context.clock.nowUs() / 1000).toISOString(),
      reason: request.reason ?? known?.reason ?? null,
      leaveServers: leaveServers || state === 'down',
    };
    if (known?.machine !== name) {
      refuseOtherWork(member.shared);
      if (state !== 'down') await this.check(entry);
    }
    this.pending = [];
    await member.shared.set(maintenanceKey, entry);
    member.context.log.info({ machine: name }, 'maintenance started');
    return this.lineOf(entry);
  }

  show(name: string): MaintenanceStatus {
    return this.lineOf(this.get(name));
  }

  async end(name: string): Promise<void> {
    const { shared, context } = this.member;
    await this.callHost(this.get(name), 'enable');
    await shared.set(maintenanceKey, undefined);
    context.log.info({ machine: name }, 'maintenance ended');
  }

  async pass(): Promise<void> {
    const { shared, peers, membership } = this.member;
    const entry = findMaintenance(shared);
    if (entry === undefined) return;
    const isListed = membership.map.nodes.some(({ name }) => name === entry.machine);
    if (!isListed && entry.kind !== 'compute') return this.end(entry.machine);
    if (entry.state === 'entering') {
      this.pending = await this.enter(entry).catch(asPending);
      if (this.pending.length === 0)
        await shared.set(maintenanceKey, { ...entry, state: 'active' });
    } else if (entry.machine === peers.self.name)
      // A failover has chosen this machine.
      await shared.set(maintenanceKey, { ...entry, state: 'entering' });
  }

  status(): Partial<ControlStatus> {
    const entry = findMaintenance(this.member.shared);
    if (entry === undefined) return {};
    const { machine: name, since, reason } = entry;
    const maintenance = this.lineOf(entry);
    const note =
      entry.state === 'active'
        ? `Machine ${name} is in maintenance since ${since}${reason === null ? '' : ` (${reason})`}. Remedy: ${advice('end-maintenance', { machine: name })}`
        : [`Machine ${name} is entering maintenance`, ...maintenance.pending].join('; ');
    return { machines: [{ name, maintenance }], notes: [note] };
  }

  private get(name: string): MaintenanceEntry {
    const entry = findMaintenance(this.member.shared);
    if (entry?.machine === name) return entry;
    const message = `Machine ${name} is not in maintenance. pileus status lists the machines`;
    throw new Failure('missing', 'not-in-maintenance', message);
  }

  private lineOf({ state, since, reason }: MaintenanceEntry): MaintenanceStatus {
    return { state, since, reason, pending: state === 'active' ? [] : this.pending };
  }

  private async check(entry: MaintenanceEntry): Promise<void> {
    const refuse = (reasons: readonly string[], remedy: string) => {
      if (reasons.length === 0) return;
      const message = `Machine ${entry.machine} cannot enter maintenance: ${reasons.join('; ')}. ${remedy}`;
      throw new Failure('conflict', 'node-needed', message);
    };
    refuse(
      await findStopBlockers(this.member, entry.machine),
      'Retry when pileus status shows that the cloud survives its loss',
    );
    if (!entry.leaveServers)
      refuse(await this.callHost(entry, 'plan'), 'Correct that, or add --leave-servers');
  }

  /** The controller moves first, since a later move would interrupt migrations. */
  private async enter(entry: MaintenanceEntry): Promise<readonly string[]> {
    const { member } = this;
    const roles = await handOver(member, entry.machine);
    if (roles.length > 0) return roles;
    const servers = await this.callHost(entry, entry.leaveServers ? 'disable' : 'migrate');
    if (servers.length > 0) return servers;
    const isDown = getMachine(await member.status(), entry.machine).state === 'down';
    return isDown ? [] : findStopBlockers(member, entry.machine);
  }

  private async callHost(
    { machine: name, kind }: MaintenanceEntry,
    action: MembershipArguments<'maintain-host'>['action'],
  ): Promise<readonly string[]> {
    const { only, control } = this.member;
    if (only === 'storage' || kind === 'storage') return [];
    const answer = await control.call('maintain-host', { name, action }, () => undefined);
    return answer as MembershipResult<'maintain-host'>;
  }
}
