/**
 * Wires a member together, on top of a data plane that is already open.
 *
 *  1. `openMember`: the certificate, the record, the connections to the other members, and the
 *     devices' listener.
 *  2. `start`: once the member is active, its roles open. Then the member resumes its term, if it
 *     was the controller.
 */

import { assert, Failure, messageOf, repeatPoll } from '#common';
import { socketsOf } from '#membership/folder/sockets';
import { AddressExchange } from '#membership/members/addresses/address-exchange';
import { LinkBeacon } from '#membership/members/addresses/link-beacon';
import { addDeviceCalls } from '#membership/members/controller/add-device';
import { CallRouter } from '#membership/members/controller/call-router';
import { watchClusterWork } from '#membership/members/controller/cluster-work';
import type { ControllerClient } from '#membership/members/controller/controller-client';
import { ControllerRole } from '#membership/members/controller/controller-role';
import { memberCalls } from '#membership/members/controller/member-calls';
import { ringControl } from '#membership/members/controller/ring-control';
import { MemberDisks } from '#membership/members/disks/member-disks';
import { inviteCalls } from '#membership/members/joining/invite-anywhere';
import { followJoin, whyNotJoined } from '#membership/members/joining/join-progress';
import type { JoinRequest, JoinResponse } from '#membership/members/joining/join-request';
import { joinSecrets } from '#membership/members/joining/peer-secret';
import { ReturningMembers } from '#membership/members/joining/returning-member';
import type { ReturningParts } from '#membership/members/joining/serve-join';
import { registerLinkMetric } from '#membership/members/liveness/link-report';
import { MemberCore } from '#membership/members/member-core';
import type { ControllerMember } from '#membership/members/member-interfaces';
import { shareRepair } from '#membership/members/member-repair';
import type { MemberHooks } from '#membership/members/member-slot';
import { MemberStatus } from '#membership/members/member-status';
import { openMemberStorage, type ServeDevices } from '#membership/members/member-storage';
import { openMemberStore } from '#membership/members/member-store';
import { MemberWitnesses } from '#membership/members/member-witnesses';
import { MemberClocks } from '#membership/members/mesh/member-clocks';
import { ensureMemberCertificate, TlsTransport } from '#membership/members/mesh/member-tls';
import { MemberTrust } from '#membership/members/mesh/member-trust';
import { MemberAddress } from '#membership/members/shared-address';
import { Invitations } from '#membership/nodes/invitations';
import { isCurrentDisk } from '#membership/record/cluster-record';
import { findOutOfService } from '#membership/record/planned-work';
import { removalMarksIn } from '#membership/record/removal-marks';
import { about } from '#membership/status/status-parts';
import { keepRenewed } from '#membership/tls/certificates';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import { publishedEndpoints } from '../interfaces/endpoints.ts';
import type { ControlCalls, ControlPlane, DataPlane } from '../interfaces/plane-interfaces.ts';
import { dispatch } from '../operator/dispatch.ts';
import type { ControlInput } from '../planes/control-child.ts';
import type { LocalControlPlane } from '../planes/local-control-plane.ts';
import type { ServerContext } from '../process/context.ts';
import { findLaunch, relaunch } from '../process/supervisor.ts';
import { readSettings } from '../settings.ts';
import { checkSettings } from '../settings-check.ts';
import { serveFromWorkers } from '../workers/device-workers.ts';
import { processFailingWork, processJobs } from '../workers/worker-threads.ts';
import { controllerData } from './controller-data.ts';
import { MemberAccess } from './member-access.ts';
import { memberControl } from './member-control.ts';
import { memberRoles } from './member-roles.ts';
import { openRoles } from './open-roles.ts';
import type { RoleMember } from './role-member.ts';
import { listenAlsoAt } from './shared-listeners.ts';

export interface MemberParts {
  readonly context: ServerContext;
  readonly dataPlane: OpenedDataPlane;
  /** This machine's control plane, whether it runs or not. */
  readonly local: LocalControlPlane;
}

interface Connections {
  readonly transport: TlsTransport;
  readonly witnesses: MemberWitnesses;
}

/** `below` must close after the data plane, whose volumes write checkpoints as it closes. */
export async function openMember(
  parts: MemberParts,
  below: AsyncDisposableStack,
): Promise<RunningMember> {
  const { context, dataPlane } = parts;
  const { folder, membership } = dataPlane;
  const { clock, log, observers, settings } = context;
  const store = openMemberStore(folder, log, readSettings, dataPlane.baseAddress);
  const renew = () => ensureMemberCertificate(folder, store.self, context);
  const tls = keepRenewed(await renew(), { renew, log, observers, clock }, below);
  const transport = new TlsTransport(tls, context);
  const { identityChanged } = dataPlane.data;
  const core = new MemberCore({
    clock,
    log,
    observers,
    settings: settings.cloud,
    membership,
    store,
    transport,
    identityChanged,
  });
  below.defer(() => core.mesh.close());
  if (context.time) context.time.cluster = new MemberClocks(core, context.time.keeper);
  const witnesses = new MemberWitnesses(core, dataPlane.guard, context.random);
  shareRepair(core, dataPlane.replicator);
  const { rowOwner } = dataPlane.cluster;
  const serve: ServeDevices = (served) =>
    serveFromWorkers({ ...served, tls, rowOwner }, context, below);
  await openMemberStorage(core, dataPlane.links, serve);
  return new RunningMember(parts, core, { transport, witnesses });
}

export class RunningMember {
  readonly hooks: MemberHooks;
  readonly control: ControlPlane;
  readonly controller: ControllerClient;
  readonly access: MemberAccess;
  readonly status: MemberStatus;
  readonly returning: ReturningParts;
  private readonly disks: MemberDisks;
  private readonly parts: MemberParts;
  private readonly core: MemberCore;
  private readonly witnesses: MemberWitnesses;
  private readonly trust: MemberTrust;
  private readonly role: ControllerRole;
  private readonly router: CallRouter<ControlCalls>;
  private readonly address: MemberAddress;
  private readonly exchange: AddressExchange;
  private readonly data: () => DataPlane;
  private readonly roles = new AsyncDisposableStack();
  private readonly added = {
    joinSteps: [] as (() => Promise<string | undefined>)[],
    caSteps: [] as ((rotation: number) => Promise<boolean>)[],
    controlParts: [] as (() => Partial<ControllerMember>)[],
  };
  private hasRoles = false;

  /** Each part uses only the parts before it. */
  constructor(parts: MemberParts, core: MemberCore, { transport, witnesses }: Connections) {
    const { context, dataPlane } = parts;
    const { process, control: local } = parts.local;
    const { data, folder, only, supervisor, listenersTls } = dataPlane;
    assert(supervisor !== undefined, 'only pileus up runs members');
    this.parts = parts;
    this.core = core;
    this.witnesses = witnesses;
    const { memberDiscovery, peerSecretFile } = context.settings.cloud;
    const beacon = memberDiscovery ? new LinkBeacon(core.mesh.self, core.log) : undefined;
    this.exchange = new AddressExchange(core, transport, beacon);
    this.role = new ControllerRole({
      core,
      process,
      data: dataPlane,
      secrets: joinSecrets(new Invitations(folder, context.clock), peerSecretFile),
      connectLocally: (name) =>
        context.net.connect({ path: socketsOf(folder)[name] }, { allowHalfOpen: true }),
      disconnectNodes: () => dataPlane.links.close(),
    });
    const { client: controller, leadership, reconciler, shared } = this.role;
    const common = { core, controller, context, folder, shared, local };
    this.controller = controller;
    this.trust = new MemberTrust({ ...common, reload: dataPlane.trust.reload });
    const authority = listenersTls?.authority;
    this.access = new MemberAccess({ ...common, only, pid: supervisor.pid, authority });
    this.address = new MemberAddress({
      ...common,
      leadership,
      listen: (host) => listenAlsoAt(host, dataPlane, context),
      refreshCertificates: async () => listenersTls?.refresh?.(),
      refreshClientFiles: () => this.access.follow(),
    });
    this.status = new MemberStatus({
      ...common,
      supervisor,
      compose: data.status,
      jobs: (node) => processJobs(context, node),
      failingWork: () => processFailingWork(context),
      endpoints: () => publishedEndpoints(this.access.endpoints(), only),
      isRingBlocked: () => reconciler.isBlocked,
    });
    this.status.roles.push(async () => about('clock', context.time?.cluster?.problems() ?? {}));
    this.status.roles.push(async () => about('rollback', witnesses.status()));
    this.router = new CallRouter<ControlCalls>({
      ...common,
      random: context.random,
      dataCalls: data.calls,
      dispatch,
    });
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
      whyNotServing: () =>
        findOutOfService(shared) === core.mesh.self.name
          ? 'it is in maintenance or being upgraded'
          : core.whyNotServing(),
      whyNotJoined: () => whyNotJoined(core, dataPlane.change),
      runsClusterWork: watchClusterWork(core),
      mayAdopt: (disk) => isCurrentDisk(core.record.value, disk),
      sharedAddress: () => this.address.get(),
      shareFiles: shared.shareFiles,
      rotatedMembers: () => this.trust.machines(),
      removalMarks: { list: () => removalMarksIn(core.record.value), set: shared.set },
      replaceRoleCas: async (rotation) => {
        for (const step of this.added.caSteps) if (!(await step(rotation))) return false;
        return this.hasRoles;
      },
      secureContext: () => transport.certificate.secureContext,
      take: (socket) => transport.accept(socket, core.mesh),
    };
    const { ownDevices, masterKeys } = dataPlane;
    assert(ownDevices !== undefined, 'a member has devices');
    this.disks = new MemberDisks({
      ...common,
      ownDevices,
      only,
      masterKeys,
      random: context.random,
    });
    const returning = new ReturningMembers(core);
    this.returning = {
      hasInvited: (secret) => returning.hasInvited(secret),
      admit: async (request) => ({ only, ...(await returning.admit(request)) }),
    };
    this.router.add('here', inviteCalls({ ...common, ...context, returning, router: this.router }));
    registerLinkMetric(context.metrics, core.mesh);
    this.addCalls();
  }

  /** A member that is still joining opens its roles later. */
  async start(): Promise<void> {
    const { roles } = this;
    const { clock, log, observers } = this.core;
    this.exchange.start(roles);
    this.disks.start(roles);
    await this.role.start(() => this.openRoles(), roles);
    const follow = () => this.address.follow();
    repeatPoll(
      { clock, log, observers, name: 'shared address', everyMs: 1_000, run: follow },
      roles,
    );
    const revoke = () => this.trust.revokeFormer();
    repeatPoll(
      { clock, log, observers, name: 'certificate revocation', everyMs: 1_000, run: revoke },
      roles,
    );
    const list = () => this.trust.listOwn();
    repeatPoll(
      { clock, log, observers, name: 'certificate list', everyMs: 5_000, run: list },
      roles,
    );
  }

  /** For `up`: waits briefly for the other members, and for the control plane if it starts here. */
  async settle(): Promise<void> {
    const { core, parts } = this;
    await core.waitUntil(() => core.isServing() && core.controller !== undefined, 3_000);
    await core.waitUntil(() => core.isServing() || !core.hasQuorum(), 10_000);
    this.witnesses.checkOriginal();
    const [mismatch] = core.mesh.mismatches();
    if (mismatch !== undefined && !core.hasQuorum()) throw mismatch;
    const isStarting = () => core.record.isLeading && parts.local.process.failedStarts === 0;
    await core.waitUntil(
      () => !isStarting() || parts.local.process.find('listening') !== undefined,
      30_000,
    );
  }

  async admit(application: JoinRequest): Promise<JoinResponse> {
    return { only: this.parts.dataPlane.only, record: await this.role.admit(application) };
  }

  controlInput(input: ControlInput): ControlInput {
    const { mesh } = this.core;
    const member: ControllerMember = Object.assign(
      {
        self: mesh.self,
        term: this.role.leadership.current().term,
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
    await this.role.leadership.close();
    await this.roles.disposeAsync();
  }

  private addCalls(): void {
    const { core, controller, router } = this;
    const { reconciler } = this.role;
    const { dataPlane } = this.parts;
    const { folder, openDevice } = dataPlane;
    assert(openDevice !== undefined, 'a member has devices');
    const common = { core, controller, reconciler, data: dataPlane };
    router.add('atController', memberCalls(router.atController, common));
    router.add('here', addDeviceCalls({ ...common, folder, openDevice }));
    const pending = followJoin({
      ...common,
      joinSteps: this.added.joinSteps,
      hasRoles: () => this.hasRoles,
      ring: () => dataPlane.change.progress(),
      isRingBlocked: () => reconciler.isBlocked,
    });
    router.add('here', {
      info: () => this.access.info(),
      status: () => this.status.whole(),
      'member-find': async ({ host, portBase }) => ({
        name: await this.exchange.find(host, portBase),
      }),
      'member-trust': ({ name }) => this.witnesses.trustMember(name),
      'join-progress': async () => ({ name: core.mesh.self.name, pending: await pending() }),
    });
  }

  private async openRoles(): Promise<void> {
    const onFailure = (error: unknown) => this.roleFailed(error);
    await openRoles(memberRoles, { member: this.roleContext(), onFailure }, this.roles);
    this.hasRoles = true;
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
    const { core, added, address, control } = this;
    const { leadership, reconciler, shared, joinChecks } = this.role;
    const policies = this.parts.context.settings.proxy.erasurePolicies;
    const { context, dataPlane } = this.parts;
    const { folder, baseAddress, only, masterKeys, membership } = dataPlane;
    const { cluster, objects, gateway, recorder, requestCalls, keys } = dataPlane;
    return {
      folder,
      baseAddress,
      only,
      context,
      masterKeys,
      membership,
      cluster,
      objects,
      gateway,
      recorder,
      requestCalls,
      keys,
      shares: dataPlane.shares,
      guard: dataPlane.guard,
      leadership,
      shared,
      address,
      control,
      program: {
        checkSettings: (proposal) => checkSettings(folder, context, proposal),
        findLaunch,
        relaunch,
      },
      copierProgram: new URL('./copier-main.ts', import.meta.url),
      peers: core.mesh,
      reports: core.reports,
      ring: ringControl(core, { ...dataPlane, policies }, reconciler),
      status: this.hooks.status,
      isServing: () => this.hooks.whyNotServing() === undefined,
      addStatus: (part, kind = 'cluster') =>
        this.status.roles.push(async () => about(kind, await part())),
      addCalls: (handlers) => this.router.add('here', handlers),
      addControllerCalls: (handlers) => this.router.add('atController', handlers),
      addToControlPlane: (part) => added.controlParts.push(part),
      onJoin: (check) => joinChecks.push(check),
      onRemove: (check) => reconciler.removalChecks.push(check),
      onCaRotation: (step) => added.caSteps.push(step),
      addJoinStep: (pending) => added.joinSteps.push(pending),
    };
  }
}
