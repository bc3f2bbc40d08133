import type { TLSSocket } from 'node:tls';
import { ensureFree, Failure, Forwarder, Gauge, type HttpRoute, messageOf } from '#common';
import { socketsOf } from '#membership/folder/sockets';
import type { MemberHooks, MemberSlot } from '#membership/members/member-slot';
import { Invitations } from '#membership/nodes/invitations';
import { addressOf, isWildcard } from '#membership/ports';
import { ensureCa, fingerprintOf } from '#membership/tls/certificates';
import type { OpenedDataPlane } from '../data-plane/data-plane.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { RunningMember } from '../member/running-member.ts';
import { listenAtDashboardPort } from '../planes/api-port.ts';
import type { LocalControlPlane } from '../planes/local-control-plane.ts';
import type { ServerContext } from '../process/context.ts';
import { readSettings } from '../settings.ts';

export class MemberSwitch implements MemberSlot {
  /** This machine's control plane, or on a member the controller's. */
  readonly control: ControlPlane;
  /** Where the API port forwards its requests. */
  api: HttpRoute;
  current: RunningMember | undefined;
  private readonly local: LocalControlPlane;
  private readonly context: ServerContext;
  private readonly opened: AsyncDisposableStack;
  /** Closes after the data plane, whose volumes write their last checkpoints to other members. */
  private readonly connections = new AsyncDisposableStack();
  private readonly started = Promise.withResolvers<OpenedDataPlane>();
  private isClosing = false;
  private becoming: Promise<RunningMember> | undefined;

  constructor(local: LocalControlPlane, context: ServerContext, opened: AsyncDisposableStack) {
    this.local = local;
    this.context = context;
    this.opened = opened;
    this.api = local.api;
    this.control = { ...local.control };
    for (const name of Object.keys(local.control))
      Reflect.set(this.control, name, (...args: unknown[]) =>
        Reflect.get(this.current?.control ?? local.control, name)(...args),
      );
    opened.use(this.connections);
    const isUp = async () =>
      local.process.find('listening') !== undefined || (await this.current?.controller.isUp());
    new Gauge({
      name: 'pileus_control_plane_up',
      help: '1 while the control plane answers, on this machine or on the controller.',
      registers: [context.metrics],
      async collect() {
        this.set((await isUp()) === true ? 1 : 0);
      },
    });
  }

  hooks(): MemberHooks | undefined {
    return this.current?.hooks;
  }

  /** Connects to the other members and serves the devices to them. */
  async open(dataPlane: OpenedDataPlane): Promise<RunningMember> {
    const { openMember } = await import('../member/running-member.ts');
    const parts = { dataPlane, context: this.context, local: this.local };
    const member = await openMember(parts, this.connections);
    this.current = member;
    this.api = member.controller.route('api', this.api);
    return member;
  }

  async startRoles(member: RunningMember, plane: OpenedDataPlane): Promise<void> {
    const { context, opened } = this;
    const forwarder = new Forwarder(socketsOf(plane.folder).dashboard, context.net);
    const toController = member.controller.route('dashboard', this.local.routeTo(forwarder));
    const { withoutController } = await import('../member/dashboard-without-controller.ts');
    const route = withoutController(toController, member, { dataPlane: plane, context });
    await listenAtDashboardPort({ ...plane, route: () => route }, context, opened).catch(
      (error: unknown) => {
        const outages = [
          `the dashboard does not listen on ${plane.baseAddress.host}: ${messageOf(error)}`,
        ];
        member.status.roles.push(async () => ({ outages }));
      },
    );
    opened.defer(() => member.close());
    await member.start();
  }

  /** Joins that arrived during the start wait for this call. */
  acceptJoins(plane: OpenedDataPlane): void {
    // The member closes first, which ends the calls that wait for a controller.
    this.opened.defer(async () => {
      this.isClosing = true;
      await Promise.allSettled([this.becoming]);
      await this.current?.close();
    });
    this.started.resolve(plane);
  }

  async admit(socket: TLSSocket): Promise<void> {
    const plane = await this.started.promise;
    const { serveJoin } = await import('#membership/members/joining/serve-join');
    const { joinSecrets } = await import('#membership/members/joining/peer-secret');
    const { log, clock, settings } = this.context;
    await serveJoin(socket, {
      secrets: joinSecrets(new Invitations(plane.folder, clock), settings.cloud.peerSecretFile),
      log,
      clock,
      returning: this.current?.returning,
      admit: async (application, ownHost) =>
        (await this.ensureMember(plane, ownHost)).admit(application),
    });
  }

  async answerPeer(nonce: string): Promise<object | undefined> {
    const plane = await this.started.promise;
    const peers = await this.findPeers(plane);
    if (peers === undefined) return undefined;
    const { statementOf } = await import('#membership/members/joining/peers');
    const authority = fingerprintOf((await ensureCa(plane.folder, this.context)).certificate);
    return statementOf(peers, nonce, { state: 'formed', authority });
  }

  private async findPeers({ baseAddress: { host } }: OpenedDataPlane) {
    const { cloud } = this.context.settings;
    if (cloud.peers.length === 0) return undefined;
    const { findPeers } = await import('#membership/members/joining/peers');
    return findPeers(cloud, { host, hostName: this.context.machine.hostname });
  }

  /** `current` is set before its roles run, so a second applicant waits for `becoming` too. */
  private async ensureMember(plane: OpenedDataPlane, ownHost: string): Promise<RunningMember> {
    const member = this.becoming ?? this.current;
    if (member !== undefined) return await member;
    if (this.isClosing)
      throw new Failure('closed', 'stopping', 'The machine is stopping. Join again when it is up');
    this.becoming = this.becomeMember(plane, ownHost).finally(() => {
      this.becoming = undefined;
    });
    return await this.becoming;
  }

  /** Objects and volumes stay available. API requests wait for the control plane's restart. */
  private async becomeMember(plane: OpenedDataPlane, ownHost: string): Promise<RunningMember> {
    const { context } = this;
    const { folder, membership } = plane;
    const baseAddress = isWildcard(plane.baseAddress.host)
      ? { ...plane.baseAddress, host: (await this.findPeers(plane))?.self ?? ownHost }
      : plane.baseAddress;
    await ensureFree(context.net, addressOf(baseAddress, 'storage'));
    const { checkFirstMember, checkOneMasterKey, writeFirstMember } = await import(
      '#membership/members/joining/first-member'
    );
    checkFirstMember(context.settings.compute.hosts);
    checkOneMasterKey(folder);
    await plane.objects.endSoleCoordination();
    try {
      await plane.change.stop();
      const member = await membership.whileUnchanged(async () => {
        await writeFirstMember(
          {
            folder,
            baseAddress,
            map: membership.map,
            checkSettings: readSettings,
            hostname: context.machine.hostname,
          },
          context,
        );
        return this.open(plane);
      });
      await this.local.process.stop('orderly');
      await this.startRoles(member, plane);
      return member;
    } catch (error) {
      // The supervisor restarts this process as a member or as a single machine, whichever the
      // folder now is.
      context.log.error({ err: error }, 'cannot become a member; restarting the data plane');
      context.machine.restart('orderly');
      throw error;
    }
  }
}
