/**
 * `status` on a member. The controller composes it, since repair and ring changes run there;
 * without a controller, each member composes its own.
 */
import { isFailure, messageOf, unlessLate } from '#common';
import { advice } from '../advice/advice.ts';
import type { PublishedEndpoints } from '../endpoints.ts';
import { activeMembers } from '../record/cluster-record.ts';
import type { CloudStatus } from '../status/cloud-status.ts';
import { remoteWaitMs } from '../status/device-status.ts';
import type { NodeJob, NodeWork } from '../status/peer-work.ts';
import { about, type ControlStatus, joinStatus } from '../status/status-parts.ts';
import type { ControllerClient } from './controller/controller-client.ts';
import { linkProblems } from './liveness/link-report.ts';
import { brokenLinksOf, stateIn } from './liveness/verdict.ts';
import type { MemberCore } from './member-core.ts';
import { removedText } from './member-store.ts';

export interface StatusParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  /** This machine's control plane. */
  readonly local: { status(): Promise<ControlStatus>; failingWork(): Promise<readonly NodeWork[]> };
  /** Both methods cover all threads of this process. */
  jobs(node: string): Promise<readonly NodeJob[]>;
  failingWork(): Promise<readonly Omit<NodeWork, 'node'>[]>;
  /** The status as this member's data plane sees it. */
  compose(): Promise<CloudStatus>;
  endpoints(): PublishedEndpoints;
  isRingBlocked(): boolean;
  readonly supervisor: { readonly pid: number; readonly restarts: number };
}

/**
 * A member of release 0.6 passes the controller's status to its commands, which read these fields.
 */
interface FormerFields {
  readonly mended: CloudStatus['repaired'];
  readonly lacks: CloudStatus['missingRequirements'];
}

interface StatusCalls {
  whole(): Promise<CloudStatus & FormerFields>;
  part(): Promise<ControlStatus>;
  failingWork(): Promise<readonly NodeWork[]>;
}

/** If the controller is silent for this long, this member checks whether the controller is down. */
const hedgeMs = 250;
const wholeMsMax = 15_000;
const tooFewDevices =
  'The members have too few devices or too little space for three replicas or a stored erasure code, so no data moves yet';

export class MemberStatus {
  readonly roles: (() => Promise<Partial<ControlStatus>>)[] = [];
  private readonly parts: StatusParts;

  constructor(parts: StatusParts) {
    this.parts = parts;
    const { mesh } = parts.core;
    mesh.offer<StatusCalls>('status', {
      whole: async () => {
        const status = await parts.compose();
        return { ...status, mended: status.repaired, lacks: status.missingRequirements };
      },
      part: async () => {
        const [own, jobs] = await Promise.all([this.ownPart(), parts.jobs(mesh.self.name)]);
        return { ...own, jobs };
      },
      failingWork: async () =>
        (await parts.failingWork()).map((one) => ({ ...one, node: mesh.self.name })),
    });
  }

  async whole(): Promise<CloudStatus> {
    const { core, compose, supervisor, endpoints } = this.parts;
    const remote = this.ofController();
    let status = await unlessLate(core.clock, hedgeMs, remote);
    if (status === undefined) {
      const own = await compose();
      const isDown = own.machines.some(({ controller, state }) => controller && state === 'down');
      if (core.record.isLeading) return { ...own, endpoints: endpoints() };
      // If the controller dies meanwhile, `own` is from before the verdict on the controller.
      const isAsked = core.controller !== undefined;
      status = isDown ? own : ((await remote) ?? (isAsked ? await compose() : own));
    }
    const { pid, restarts } = supervisor;
    return {
      ...status,
      pid,
      warnings: [...(status.warnings ?? []), ...this.missingQuorum()],
      endpoints: endpoints(),
      uptimeSeconds: Math.round(core.clock.monotonicMs() / 1000),
      processes: [{ name: 'data plane', state: 'running', pid: process.pid, restarts }],
    };
  }

  /** Replaces the control plane's part of the status. */
  async control(): Promise<ControlStatus> {
    const { core, local, controller } = this.parts;
    const [plane, own, others] = await Promise.all([
      core.record.isLeading
        ? local.status()
        : about('failover', { outages: [`the ${controller.problem()}`] }),
      this.ownPart(),
      this.gather((peer) => peer.part()),
    ]);
    const all = joinStatus([plane, about('cluster', this.membersPart()), own, ...others]);
    return {
      ...all,
      faults: [...new Set(all.faults)],
      outages: [...new Set(all.outages)],
      problems: [...new Set(all.problems)],
      notes: [...new Set(all.notes)],
    };
  }

  async failingWork(): Promise<readonly NodeWork[]> {
    const [own, others] = await Promise.all([
      this.parts.local.failingWork(),
      this.gather((peer) => peer.failingWork()),
    ]);
    return [...own, ...others.flat()];
  }

  private async ofController(): Promise<CloudStatus | undefined> {
    const { controller, record, mesh, clock } = this.parts.core;
    if (controller === undefined || record.isLeading) return undefined;
    try {
      return await unlessLate(
        clock,
        wholeMsMax,
        mesh
          .of<StatusCalls>(controller, 'status')
          .whole()
          .then(({ mended, lacks, ...status }) => status),
      );
    } catch (error) {
      if (isFailure(error, 'unreachable')) return undefined;
      throw error;
    }
  }

  private async gather<T>(call: (peer: StatusCalls) => Promise<T>): Promise<T[]> {
    const { mesh, clock } = this.parts.core;
    const answers = await mesh.gather('status', (peer: StatusCalls) =>
      unlessLate(clock, remoteWaitMs, call(peer)),
    );
    return [...answers.values()].filter((answer) => answer !== undefined);
  }

  private async ownPart(): Promise<ControlStatus> {
    const { mesh, files } = this.parts.core;
    const { name } = mesh.self;
    const failed = (error: unknown) => ({
      outages: [`member ${name} cannot report all of its status: ${messageOf(error)}`],
    });
    const roles = await Promise.all(this.roles.map((part) => part().catch(failed)));
    const problems = files.refusals.map((why) => `on ${name}, ${why}`);
    return joinStatus([about('cluster', joinStatus([...roles, { problems }]), name)]);
  }

  private missingQuorum(): string[] {
    const { core } = this.parts;
    const { self } = core.mesh;
    const missing = core.mesh.list().filter(({ name }) => !core.mesh.isReachable(name));
    if (core.hasQuorum() || missing.length === 0) return [];
    const where = missing.map(({ name, host }) => `${name} at ${host}`).join(', ');
    return [`member ${self.name} does not find ${where}. Remedy: ${advice('find-member', {})}`];
  }

  private membersPart(): Partial<ControlStatus> {
    const { core, isRingBlocked } = this.parts;
    const { value, controller } = core.record.state.committed;
    const active = activeMembers(value);
    const notes = value.members.flatMap(({ name, state }) => {
      if (state === 'leaving')
        return `Member ${name} leaves the cluster when its devices are drained`;
      if (state === 'active' || core.mesh.isReachable(name)) return [];
      return `Member ${name} has not finished joining. Remedy: ${advice('finish-join', { machine: name })}`;
    });
    if (active.length === 2)
      notes.push(
        `${active[1]?.name} is a spare: the cluster continues without it, but not without ${active[0]?.name}. To add a third machine, ${advice('add-member', {})}`,
      );
    if (active.length === 2 && core.membership.map.nodes.some(({ fingerprint }) => fingerprint))
      notes.push(`For failover without another machine, ${advice('convert-nodes', {})}`);
    // Of two members, the first needs a majority of the replicas.
    const machine = active[0]?.name ?? controller;
    if (isRingBlocked())
      notes.push(`${tooFewDevices}. Remedy: ${advice('unblock-ring', { machine })}`);
    const verdict = core.mesh.verdict();
    const machines = core.mesh.list().map(({ name, host }) => ({
      name,
      kind: 'member' as const,
      address: host,
      controller: name === controller,
      up: stateIn(verdict, name) !== 'down',
      brokenLinks: brokenLinksOf(verdict, name),
    }));
    return {
      notes,
      machines,
      outages: linkProblems(verdict, core.mesh.list()),
      problems: [...core.mesh.mismatches().map(({ message }) => message), ...this.missingQuorum()],
      faults: core.entry === undefined ? [removedText] : [],
    };
  }
}
