/**
 * Opens the data plane of `pileus up` in this process, and the control plane beside it or in a child process.
 *
 *  1. The child starts, and loads its program while the devices open.
 *  2. NBD listens. On a member, and after a restart by the supervisor, S3 and Swift do too: they need nothing of the control plane.
 *  3. The control plane gets the data plane's interface, opens the database and the services, and listens. At `up`, S3 and
 *     Swift listen as soon as it has checked the copy of identity and created the first buckets.
 *  4. The control socket listens: at a first start after the control plane does, so that a command finds everything ready.
 *
 * The child ends with this process, so it never has to reconnect. When it ends alone, steps 1 and 3 are repeated.
 * On a member they happen only while it is the controller.
 */
import { createServer, type Server } from 'node:http';
import type { TLSSocket } from 'node:tls';
import { trustedProxiesOf } from '#cloud/api/settings';
import {
  acceptForwarded,
  ensureFree,
  Forwarder,
  Gauge,
  listenPrivately,
  messageOf,
  systemClock,
  systemNet,
  Undo,
} from '#common';
import type { HttpRoute, HttpTarget } from '#common/http/forwarding';
import type { Only } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import { addressOf, isWildcard } from '#membership/ports';
import { openDataPlane } from '../data-plane/data-plane.ts';
import type { DataPlane } from '../interfaces/plane-interfaces.ts';
import type { MemberParts, RunningMember } from '../member/running-member.ts';
import { closeServer, controlWaitMs, listenForApi, serveObjects } from '../planes/api-listener.ts';
import { ControlChild } from '../planes/control-child.ts';
import { ControlInProcess } from '../planes/control-in-process.ts';
import { ControlProcess } from '../planes/control-process.ts';
import { remoteControlPlane } from '../planes/remote-control-plane.ts';
import { firstProcessName, type RoleContext } from '../process/context.ts';
import type { Supervisor } from '../process/supervisor.ts';
import { readSettings } from '../settings.ts';
import type { ApiNode } from './api-node.ts';

export interface PlanesOptions {
  readonly folder: DataFolder;
  readonly supervisor: Supervisor;
  readonly only: Only;
  readonly isMember: boolean;
}

type PlanesParts = Omit<MemberParts, 'context' | 'dataPlane' | 'process' | 'local'>;

export class Planes {
  private readonly options: PlanesOptions;
  private readonly context: RoleContext;
  private readonly opened: Undo;
  /** Closed after the data plane. */
  private readonly below = new Undo();
  private readonly process: ControlProcess;
  private readonly isSeparate: boolean;
  private api: HttpRoute;
  private member: RunningMember | undefined;
  private becoming: Promise<RunningMember> | undefined;

  /** Step 1; `open` does the others. */
  constructor(options: PlanesOptions, context: RoleContext, opened: Undo) {
    const { folder, supervisor, only, isMember } = options;
    const { processes, controlPlaneStallMs: stallMsMax } = context.settings.cloud;
    const common = { folder, stallMsMax, log: context.log, clock: systemClock };
    this.options = options;
    this.context = context;
    this.opened = opened;
    this.isSeparate = processes === 'two' || (processes === 'auto' && only === 'all');
    this.process = new ControlProcess({
      ...common,
      retriesFirstStart: isMember || supervisor.restarts > 0,
      spawn: () =>
        this.isSeparate ? new ControlChild(common) : new ControlInProcess(folder, context),
    });
    const forwarder = new Forwarder(socketsOf(folder).api);
    this.api = this.localRoute(() => this.process.directApi ?? forwarder);
    if (!isMember) this.process.start();
    opened.add(() => this.process.close());
    meterControlPlane(this.process, () => this.member, context);
  }

  /** `context` has the workers, which start while the child loads. */
  async open(given: PlanesParts, context: RoleContext): Promise<ApiNode> {
    const { opened, process } = this;
    const { folder, supervisor, isMember } = this.options;
    const { place, only, salt, pid, preparesMachine } = given;
    const sockets = socketsOf(folder);
    const local = remoteControlPlane(process, sockets.hosts, { isSeparate: this.isSeparate });
    const ready = Promise.withResolvers<MemberParts>();
    const members = {
      hooks: () => this.member?.hooks,
      admit: async (socket: TLSSocket) => this.admit(socket, await ready.promise),
    };
    opened.add(() => this.below.run());
    const control = () => this.member?.control ?? local;
    const dataPlane = await openDataPlane({ ...given, members }, control, context, opened);
    const parts = { ...given, context, dataPlane, process, local };
    const { data } = dataPlane;
    const member = isMember ? await this.openMember(parts) : undefined;
    await dataPlane.listenForVolumes();
    data.tls?.tls.follow((pair) => void process.find('opened')?.replaceCertificate?.(pair));
    const isIndependent = isMember || supervisor.restarts > 0;
    let listening = isIndependent ? this.listen(parts) : undefined;
    await listening;
    process.hand(() => {
      const input = {
        data,
        listenForObjects: () => (listening ??= this.listen(parts)),
        parts: { place, only, salt, pid, preparesMachine, apiSocket: sockets.api },
        // The same name on every member, so that a new controller takes over the operations of the last at once.
        context: {
          clusterId: context.clusterId,
          name: firstProcessName,
          settings: context.settings,
        },
      };
      return this.member?.controlInput(input) ?? input;
    });
    if (!isIndependent) await process.started;
    await dataPlane.listenForMonitors();
    if (member !== undefined) await this.startMember(member, parts);
    if (supervisor.restarts === 0) await member?.settle();
    await dataPlane.listenForOperators();
    // First of all, so that calls that wait for a controller end.
    opened.add(() => this.member?.close());
    ready.resolve(parts);
    return {
      info: () => member?.access.info() ?? process.started,
      status: () => member?.hooks.status() ?? data.status(),
    };
  }

  private async listen(parts: MemberParts): Promise<void> {
    const { opened } = this;
    const { data } = parts.dataPlane;
    await parts.dataPlane.listenForObjects();
    await this.listenAt('identity', parts, () => this.api);
    if (this.isSeparate) {
      const forChild = await listenForChild(socketsOf(parts.folder).objects, data);
      opened.add(() => closeServer(forChild, 0));
    }
    // Again, so that it stops before what it uses.
    opened.add(() => this.process.close());
  }

  private async listenAt(
    service: 'identity' | 'dashboard',
    parts: MemberParts,
    route: () => HttpRoute,
  ) {
    const { api, proxy } = this.context.settings;
    const { data } = parts.dataPlane;
    const listener = await listenForApi({
      address: addressOf(parts.place, service),
      tls: data.tls?.tls,
      proxies: trustedProxiesOf(api),
      route,
      ...(service === 'identity' ? { data, closeMs: proxy.closeMs } : { closeMs: 0 }),
    });
    this.opened.add(() => listener.close());
  }

  private localRoute(target: () => HttpTarget): HttpRoute {
    const { process } = this;
    return {
      find: () => process.find('listening') && target(),
      get: (hasLeft) => process.get('listening', controlWaitMs, hasLeft).then(target),
    };
  }

  private async openMember(parts: MemberParts): Promise<RunningMember> {
    const { openMember } = await import('../member/running-member.ts');
    const member = await openMember(parts, this.below);
    this.member = member;
    this.api = member.controller.route('api', this.api);
    return member;
  }

  private async startMember(member: RunningMember, parts: MemberParts): Promise<void> {
    const forwarder = new Forwarder(socketsOf(parts.folder).dashboard);
    const toController = member.controller.route(
      'dashboard',
      this.localRoute(() => forwarder),
    );
    const { withoutController } = await import('../member/dashboard-without-controller.ts');
    const route = withoutController(toController, member, parts);
    await this.listenAt('dashboard', parts, () => route).catch((error: unknown) => {
      const outages = [`the dashboard does not listen on ${parts.place.host}: ${messageOf(error)}`];
      member.status.roles.push(async () => ({ outages }));
    });
    this.opened.add(() => member.close());
    await member.start();
  }

  private async admit(socket: TLSSocket, parts: MemberParts): Promise<void> {
    const { serveJoin } = await import('#membership/members/joining/serve-join');
    await serveJoin(socket, {
      folder: parts.folder,
      log: this.context.log,
      admit: async (application, ownHost) => {
        if (this.member !== undefined) return this.member.admit(application);
        this.becoming ??= this.becomeMember(parts, ownHost).finally(() => {
          this.becoming = undefined;
        });
        return (await this.becoming).admit(application);
      },
    });
  }

  /** At the first join. Objects and volumes are served throughout; API requests wait while the control plane restarts as a member's. */
  private async becomeMember(parts: MemberParts, ownHost: string): Promise<RunningMember> {
    const { folder, membership, dataPlane } = parts;
    const { objects, change } = dataPlane.internals;
    const place = isWildcard(parts.place.host) ? { ...parts.place, host: ownHost } : parts.place;
    await ensureFree(systemNet, addressOf(place, 'storage'));
    const { checkFirstMember, writeFirstMember } = await import(
      '#membership/members/joining/first-member'
    );
    checkFirstMember(this.context.settings.compute.hosts);
    await objects.endSoleCoordination();
    try {
      await change.stop();
      const member = await membership.whileUnchanged(async () => {
        await writeFirstMember(
          { folder, place, map: membership.map, checkSettings: readSettings },
          this.context,
        );
        return this.openMember(parts);
      });
      await this.process.stop('orderly');
      await this.startMember(member, parts);
      return member;
    } catch (error) {
      // The supervisor starts it again as whichever its folder now is.
      this.context.log.error({ err: error }, 'cannot become a member; restarting the data plane');
      process.kill(process.pid, 'SIGTERM');
      throw error;
    }
  }
}

async function listenForChild(path: string, data: DataPlane): Promise<Server> {
  const options = { requestTimeout: 0, maxHeaderSize: 65_536 };
  const server = createServer(options, (request, response) => {
    if (!serveObjects(data, request, response)) response.writeHead(404).end();
  });
  acceptForwarded(server);
  await listenPrivately(server, path);
  return server;
}

function meterControlPlane(
  process: ControlProcess,
  member: () => RunningMember | undefined,
  { metrics }: RoleContext,
): void {
  new Gauge({
    name: 'pileus_control_plane_up',
    help: '1 while the control plane answers, on this machine or on the controller.',
    registers: [metrics],
    async collect() {
      const isUp = process.find('listening') !== undefined || (await member()?.controller.isUp());
      this.set(isUp === true ? 1 : 0);
    },
  });
}
