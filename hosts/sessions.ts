/**
 * The control plane's end of compute hosts' connections: their hypervisors and networks, OVN, and
 * their guests' metadata requests.
 */
import { createServer as createHttpServer, type Server as HttpServer } from 'node:http';
import type { Duplex } from 'node:stream';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Networks } from '#cloud/network';
import { Failure, joinStreams, messageOf, pollUntil } from '#common';
import type { Compute, ComputeHost } from '#compute-hooks';
import { NodeClocks } from '#membership/clock/node-clocks';
import { alpn, type HostConnection, type KnownHost, metadataPath } from '#membership/cluster-port';
import type { MembershipContext } from '#membership/context';
import { ProgramIdentity } from '#membership/program-identity';
import { PeerWork } from '#membership/status/peer-work';
import { releaseMismatch } from '#membership/version';
import { RpcClient } from '#wire';
import type { MemberHost, MemberHosts } from './members/member-hosts.ts';
import { hostTag } from './registry.ts';

export interface SessionParts {
  readonly context: MembershipContext;
  /** These two fail while their service is not running. */
  networks(): Networks;
  compute(): Compute;
  /** Undefined outside a cluster. */
  readonly members: MemberHosts | undefined;
  readonly space: ComputeHost['space'];
}

const Hello = Type.Object({
  ...ProgramIdentity.properties,
  nbdSocketPath: Type.String({ minLength: 1, maxLength: 107 }),
});

const membersWaitMs = 3_000;

interface Session {
  readonly client: RpcClient;
  readonly isMember: boolean;
  readonly sinceUs: number;
  leave(): void;
}

export class HostSessions {
  readonly work: PeerWork;
  readonly clocks: NodeClocks;
  private readonly parts: SessionParts;
  private readonly joined = new Map<string, Session>();
  /** Why each host of an incompatible release was refused. */
  private readonly refused = new Map<string, string>();
  private readonly hostOf = new WeakMap<Duplex, string>();
  private readonly metadata: HttpServer;

  constructor(parts: SessionParts) {
    this.parts = parts;
    this.work = new PeerWork(parts.context.clock, parts.context.log);
    this.clocks = new NodeClocks(parts.context.clock, parts.context.log);
    this.metadata = createHttpServer((request, response) => {
      const network = String(request.headers['pileus-network']);
      const address = String(request.headers['pileus-address']);
      const host = this.hostOf.get(request.socket) ?? '';
      request.url = (request.url ?? '').slice(metadataPath.length);
      const answer = async () =>
        parts.networks().metadata.answer({ networkId: network, address, host }, request, response);
      answer().catch((error: unknown) => {
        parts.context.log.warn({ err: error }, `metadata: ${messageOf(error)}`);
        if (!response.headersSent) response.writeHead(500);
        response.end();
      });
    });
  }

  take(connection: HostConnection, socket: Duplex): void {
    this.lead(connection, socket).catch((error: unknown) => {
      const host = connection.host.name;
      this.parts.context.log.warn(
        { host },
        `the connection of a compute host failed: ${messageOf(error)}`,
      );
      socket.destroy();
    });
  }

  private async lead(connection: HostConnection, socket: Duplex): Promise<void> {
    const { networks, context, members } = this.parts;
    const { protocol, memberId } = connection;
    const own = memberId === undefined ? undefined : await members?.ensure(memberId);
    const host = own ?? connection.host;
    switch (protocol) {
      case alpn.host:
        return await this.welcome(
          { ...host, address: own?.member?.host ?? connection.address },
          socket,
          own,
        );
      case alpn.ovn: {
        const south = await networks().hosts.southAs(hostTag(context.clusterId, host.name));
        return joinStreams(socket, south);
      }
      case alpn.http:
        this.hostOf.set(socket, host.name);
        this.metadata.emit('connection', socket);
        return;
      default:
        socket.destroy();
    }
  }

  private async welcome(
    { name, tunnel, address }: KnownHost & Pick<HostConnection, 'address'>,
    socket: Duplex,
    own?: MemberHost,
  ): Promise<void> {
    const { context, space, members } = this.parts;
    const [networks, compute] = [this.parts.networks(), this.parts.compute()];
    // Imported on demand, because this service also runs with `--only storage`.
    const { RemoteHypervisor, directMigration } = await import('#compute-hooks');
    // A host that reconnects before its loss was noticed replaces its old session.
    this.joined.get(name)?.leave();
    const client = new RpcClient(socket, { clock: this.parts.context.clock });
    const hello = await client.call('hello', {
      ...(await members?.greeting()),
      ...(own && { identity: { name, tunnel, tag: own.tag } }),
    });
    if (!Value.Check(Hello, hello))
      throw new Failure(
        'invalid',
        'bad-hello',
        'A compute host sent a malformed response. Check that it runs a compatible version',
      );
    const mismatch = own ? undefined : releaseMismatch(`Compute host ${name}`, hello.version);
    if (mismatch !== undefined) {
      // Its connections for disks and networks are still served, so its guests keep running.
      if (!this.refused.has(name)) context.log.error({ host: name }, mismatch.message);
      this.refused.set(name, mismatch.message);
      return client.close();
    }
    this.refused.delete(name);
    const leaveNetwork = networks.hosts.join({
      hostname: name,
      asking: client,
      address: tunnel.split('/')[0],
      gateway: own && (() => networks.hostAddress()),
    });
    void client.ended.then(leaveNetwork);
    const hypervisor = new RemoteHypervisor(client, { clock: context.clock, log: context.log });
    const network = networks.hosts.get(name);
    const leaveCompute = await compute.join({
      name,
      address,
      hypervisor,
      space,
      direct: own?.member && directMigration(client, own.member.name),
      zone: own?.member?.availabilityZone,
      hasShutDown: async (id) => {
        const answer = await client.call('has-shut-down', { id });
        return answer === 'host-stopping' ? answer : answer === true;
      },
      nbdSocketPath: hello.nbdSocketPath,
      ...(network === undefined ? {} : { network }),
    });
    const member = {
      client,
      isMember: own !== undefined,
      sinceUs: this.parts.context.clock.nowUs(),
      leave: () => {
        if (this.joined.get(name) === member) this.joined.delete(name);
        leaveCompute();
        leaveNetwork();
        client.close();
      },
    };
    this.joined.set(name, member);
    // A member reports its background work as a node.
    if (own === undefined) void this.work.follow(name, client);
    else void this.announceMembers();
    if (own === undefined) void this.clocks.follow(name, client);
    context.log.info({ host: name }, 'a compute host has joined');
    void client.ended.then(() => {
      context.log.warn({ host: name }, 'a compute host is unreachable');
      member.leave();
    });
  }

  /** Compute-only hosts must know a new member before the others fail. */
  private async announceMembers(): Promise<void> {
    const { members, context } = this.parts;
    for (const [host, { client, isMember }] of this.joined)
      try {
        if (!isMember) await client.call('hello', await members?.greeting());
      } catch (error) {
        context.log.warn(
          { host },
          `could not send a host the list of members: ${messageOf(error)}`,
        );
      }
  }

  /** After a failover, operations and requests would otherwise fail for want of hosts. */
  async awaitMembers(): Promise<void> {
    const { members } = this.parts;
    const reachable = (await members?.controller.hosts?.reachable()) ?? [];
    const expected = ((await members?.list()) ?? []).filter(({ id }) => reachable.includes(id));
    const polling = { clock: this.parts.context.clock, everyMs: 50, limitMs: membersWaitMs };
    await pollUntil(polling, () => expected.every(({ name }) => this.joined.has(name)));
  }

  refusals(): readonly string[] {
    return [...this.refused.values()];
  }

  dismiss(name: string): void {
    this.refused.delete(name);
    this.joined.get(name)?.leave();
  }

  async call(name: string, call: string, args: unknown): Promise<unknown> {
    const session = this.joined.get(name);
    if (session !== undefined) return session.client.call(call, args);
    const message = `Compute host ${name} is not connected. Check it with \`pileus status\``;
    throw new Failure('unreachable', 'node-unreachable', message);
  }

  sinceUs(name: string): number | undefined {
    return this.joined.get(name)?.sinceUs;
  }

  close(): void {
    for (const { leave } of this.joined.values()) leave();
  }
}
