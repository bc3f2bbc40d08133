/**
 * Wires a member together, on top of a data plane that is already open.
 *
 *  1. `openMember`: the certificate, the record, the connections to the others, and the devices' listener.
 *  2. `start`: once the member is active, its roles open. Then it resumes its term, if it was the controller.
 */
import assert from 'node:assert/strict';
import { Failure, messageOf, startWorker, systemClock, Undo } from '#common';
import { watchClusterWork } from '#membership/members/controller/cluster-work';
import { ControllerClient } from '#membership/members/controller/controller-client';
import { memberCalls } from '#membership/members/controller/member-calls';
import { MemberLeadership } from '#membership/members/controller/member-leadership';
import { Reconciler } from '#membership/members/controller/reconciler';
import { ringControl } from '#membership/members/controller/ring-control';
import { admit } from '#membership/members/joining/admission';
import type { Application, Welcome } from '#membership/members/joining/application';
import { followJoin } from '#membership/members/joining/join-progress';
import { Listeners } from '#membership/members/listeners';
import { loadOwnEntry, MemberCore } from '#membership/members/member-core';
import type {
  Applicant,
  ControllerMember,
  SharedState,
} from '#membership/members/member-interfaces';
import { shareRepair } from '#membership/members/member-repair';
import type { MemberHooks } from '#membership/members/member-slot';
import { openMemberStorage, type ServeDevices } from '#membership/members/member-storage';
import { ensureMemberCertificate } from '#membership/members/mesh/member-tls';
import { openSharedState } from '#membership/members/shared-state';
import { findOutOfService } from '#membership/record/planned-work';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import { publishedEndpoints } from '../interfaces/endpoints.ts';
import type { ControlPlane, DataPlane } from '../interfaces/plane-interfaces.ts';
import type { ControlInput } from '../planes/control-process.ts';
import type { LocalControlPlane } from '../planes/local-control-plane.ts';
import type { RoleContext } from '../process/context.ts';
import { findLaunch, relaunch } from '../process/supervisor.ts';
import { readSettings } from '../settings.ts';
import { serveFromWorkers } from '../workers/device-workers.ts';
import { CallRouter } from './call-router.ts';
import { controllerData } from './controller-data.ts';
import { MemberAccess } from './member-access.ts';
import { memberControl } from './member-control.ts';
import { memberRoles } from './member-roles.ts';
import { MemberStatus } from './member-status.ts';
import type { RoleMember } from './role-member.ts';
import { MemberAddress } from './shared-address.ts';

export interface MemberParts {
  readonly context: RoleContext;
  readonly dataPlane: OpenedDataPlane;
  /** This machine's control plane, whether it runs or not. */
  readonly local: LocalControlPlane;
}

interface AdmissionCalls {
  admit(application: Application): Promise<string>;
}

const dayMs = 86_400_000;

/** What `below` closes must outlast the data plane, whose volumes write their last checkpoints while it closes. */
export async function openMember(parts: MemberParts, below: Undo): Promise<RunningMember> {
  const { context, dataPlane } = parts;
  const { folder, membership } = dataPlane;
  const certificate = await ensureMemberCertificate(folder, loadOwnEntry(folder), context);
  const { identityChanged } = dataPlane.data;
  const core = new MemberCore({
    folder,
    context,
    membership,
    certificate,
    identityChanged,
    checkSettings: readSettings,
  });
  below.add(() => core.mesh.close());
  shareRepair(core, dataPlane.replicator);
  const serve: ServeDevices = (served) => serveFromWorkers(served, context, below);
  await openMemberStorage(core, dataPlane.links, serve);
  return new RunningMember(parts, core);
}

export class RunningMember {
  readonly hooks: MemberHooks;
  readonly control: ControlPlane;
  readonly controller: ControllerClient;
  readonly access: MemberAccess;
  readonly status: MemberStatus;
  private readonly parts: MemberParts;
  private readonly core: MemberCore;
  private readonly leadership: MemberLeadership;
  private readonly reconciler: Reconciler;
  private readonly router: CallRouter;
  private readonly shared: SharedState;
  private readonly address: MemberAddress;
  private readonly data: () => DataPlane;
  private readonly renewals: Listeners;
  private readonly roles = new Undo();
  private readonly added = {
    joinChecks: [] as ((applicant: Applicant) => Promise<void>)[],
    joinSteps: [] as (() => Promise<string | undefined>)[],
    controlParts: [] as (() => Partial<ControllerMember>)[],
  };
  private hasRoles = false;
  private opening: Promise<void> | undefined;

  constructor(parts: MemberParts, core: MemberCore) {
    const { dataPlane } = parts;
    const { process, control: local } = parts.local;
    const { data, only, supervisor, listenersTls } = dataPlane;
    assert(supervisor !== undefined, 'only pileus up runs members');
    this.parts = parts;
    this.core = core;
    this.renewals = new Listeners(parts.context.log);
    this.reconciler = new Reconciler(core, dataPlane);
    this.leadership = new MemberLeadership({
      core,
      process,
      startWork: (work) => this.startControllerWork(work),
      cutRelays: () => controller.cutRelays(),
    });
    const controller = new ControllerClient(core, process, () => this.leadership.isWorking);
    this.controller = controller;
    this.shared = openSharedState(core, controller);
    this.address = new MemberAddress({
      core,
      controller,
      leadership: this.leadership,
      shared: this.shared,
      place: dataPlane.place,
      workers: parts.context.workers,
      refreshCertificates: async () => listenersTls?.refresh?.(),
      refreshClientFiles: () => this.access.follow(),
    });
    const authority = listenersTls?.authority;
    this.access = new MemberAccess({
      core,
      controller,
      address: this.address,
      only,
      pid: supervisor.pid,
      authority,
    });
    this.status = new MemberStatus({
      context: parts.context,
      core,
      controller,
      local,
      supervisor,
      compose: data.status,
      endpoints: () => publishedEndpoints(this.access.endpoints(), only),
      isRingBlocked: () => this.reconciler.isBlocked,
    });
    this.router = new CallRouter({ core, controller, local, dataCalls: data.calls });
    this.data = controllerData(data, { core, router: this.router, access: this.access });
    this.control = {
      ...memberControl(core, controller, {
        local,
        key: dataPlane.salt,
        identity: dataPlane.identity,
      }),
      call: (...call) => this.router.call(...call),
      status: () => this.status.control(),
      failingWork: () => this.status.failingWork(),
    };
    this.hooks = {
      lease: core.identity.replica,
      status: () => this.status.whole(),
      isServing: () => core.isServing() && !this.isOutOfService(),
      runsClusterWork: watchClusterWork(core),
      sharedAddress: () => this.address.get(),
      shareFiles: this.shared.shareFiles,
      secureContext: () => core.certificate.secureContext,
      take: (socket) => core.mesh.take(socket),
    };
    this.addCalls();
  }

  /** A member that is still joining opens its roles later. */
  async start(): Promise<void> {
    const { core, shared } = this;
    if (core.entry?.state !== 'joining') await this.openRoles();
    this.repeat('leadership', 1_000, async () => {
      if (core.entry?.state === 'active') await this.openRoles();
      await this.leadership.resume();
    });
    this.repeat('distribution of shared files', 3_000, async () => {
      if (core.controller !== undefined && core.hasQuorum()) await shared.shareFiles();
    });
    this.repeat('shared address', 1_000, () => this.address.follow());
    this.repeat('certificate renewal', dayMs, () => this.renew());
  }

  /** For `up`: waits briefly for the others, and for the control plane if it starts here. */
  async settle(): Promise<void> {
    const { core, parts } = this;
    await core.waitUntil(() => core.isServing() && core.controller !== undefined, 3_000);
    await core.waitUntil(() => core.isServing() || !core.hasQuorum(), 10_000);
    const isStarting = () => core.record.isLeading && parts.local.process.failedStarts === 0;
    await core.waitUntil(
      () => !isStarting() || parts.local.process.find('listening') !== undefined,
      30_000,
    );
  }

  async admit(application: Application): Promise<Welcome> {
    const calls = await this.controller.of<AdmissionCalls>('admission');
    return { only: this.parts.dataPlane.only, record: await calls.admit(application) };
  }

  controlInput(input: ControlInput): ControlInput {
    const { mesh } = this.core;
    const member: ControllerMember = Object.assign(
      {
        self: mesh.self,
        term: this.leadership.current().term,
        members: async () => mesh.list(),
        sharedAddress: this.address.takeForCatalog(),
      },
      ...this.added.controlParts.map((part) => part()),
    );
    return { ...input, data: this.data(), parts: { ...input.parts, member } };
  }

  /** The control plane stops before the roles, whose database it uses. */
  async close(): Promise<void> {
    this.core.closing.abort();
    await this.leadership.close();
    await this.roles.run();
  }

  private isOutOfService(): boolean {
    return findOutOfService(this.shared) === this.core.mesh.self.name;
  }

  private addCalls(): void {
    const { core, controller, reconciler, router, added } = this;
    const { dataPlane } = this.parts;
    const { openDevice } = dataPlane;
    assert(openDevice !== undefined, 'a member has devices');
    const shared = { core, controller, reconciler, data: dataPlane, ...added };
    const calls = memberCalls(router.atController, { ...shared, openDevice });
    router.add('atController', calls.atController);
    router.add('here', calls.here);
    core.mesh.offer<AdmissionCalls>('admission', {
      admit: (application) => reconciler.turns.within(() => admit(shared, application)),
    });
    const pending = followJoin({
      ...shared,
      hasRoles: () => this.hasRoles,
      ring: () => shared.data.change.progress(),
      isRingBlocked: () => reconciler.isBlocked,
    });
    router.add('here', {
      info: () => this.access.info(),
      status: () => this.status.whole(),
      'join-progress': async () => ({ name: core.mesh.self.name, pending: await pending() }),
    });
  }

  private startControllerWork(work: Undo): void {
    const { change, links } = this.parts.dataPlane;
    change.start(work);
    // Storage nodes look for the next controller.
    work.add(() => links.close());
    const options = { clock: systemClock, log: this.parts.context.log, restRatio: 0, idleMs: 500 };
    const step = (signal: AbortSignal) => this.reconciler.step(signal);
    const worker = startWorker({ name: 'forming the ring', step }, options);
    work.add(() => worker.stop());
  }

  private openRoles(): Promise<void> {
    this.opening ??= (async () => {
      const member = this.roleContext();
      for (const role of memberRoles)
        await role(member, this.roles).catch((error: unknown) => this.roleFailed(error));
      this.hasRoles = true;
      this.leadership.open();
    })();
    return this.opening;
  }

  /** Objects are still served. */
  private roleFailed(error: unknown): void {
    const text = `a role of member ${this.core.mesh.self.name} failed to start: ${messageOf(error)}. Remedy: correct the cause and restart that member`;
    this.parts.context.log.error({ err: error }, text);
    this.status.roles.push(async () => ({ outages: [text] }));
    this.added.joinSteps.unshift(() =>
      Promise.reject(new Failure('conflict', 'start-failed', text)),
    );
  }

  private roleContext(): RoleMember {
    const { core, added, leadership, shared, address, control } = this;
    const { context, dataPlane } = this.parts;
    const { folder, place, only, salt, membership } = dataPlane;
    const { cluster, objects, gateway, recorder } = dataPlane;
    return {
      folder,
      place,
      only,
      context,
      salt,
      membership,
      cluster,
      objects,
      gateway,
      recorder,
      leadership,
      shared,
      address,
      control,
      program: { checkSettings: readSettings, findLaunch, relaunch },
      copierProgram: new URL('./copier-main.ts', import.meta.url),
      peers: core.mesh,
      ring: ringControl(core, dataPlane, this.reconciler),
      status: this.hooks.status,
      get tls() {
        return core.certificate.tls;
      },
      get authority() {
        return core.certificate.authority;
      },
      isServing: this.hooks.isServing,
      runsClusterWork: this.hooks.runsClusterWork,
      onRenewal: (listener) => this.renewals.add(listener),
      addStatus: (part) => this.status.roles.push(part),
      addCalls: (handlers) => this.router.add('here', handlers),
      addControllerCalls: (handlers) => this.router.add('atController', handlers),
      addToControlPlane: (part) => added.controlParts.push(part),
      onJoin: (check) => added.joinChecks.push(check),
      onRemove: (check) => this.reconciler.removalChecks.push(check),
      addJoinStep: (pending) => added.joinSteps.push(pending),
    };
  }

  private async renew(): Promise<void> {
    const { core } = this;
    const before = core.certificate.tls.certificate;
    const now = await ensureMemberCertificate(core.folder, core.mesh.self, core.context);
    // In place, for the devices' listener.
    core.certificate = { ...now, tls: Object.assign(core.certificate.tls, now.tls) };
    if (core.certificate.tls.certificate !== before) this.renewals.notify();
  }

  private repeat(name: string, idleMs: number, work: () => Promise<void>): void {
    const step = () => work().then(() => 'idle' as const);
    const { log } = this.parts.context;
    const worker = startWorker({ name, step }, { clock: systemClock, log, restRatio: 0, idleMs });
    this.roles.add(() => worker.stop());
  }
}
