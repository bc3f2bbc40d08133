/** The control plane's end of compute hosts' connections: their hypervisors and networks, OVN, and their guests' metadata requests. */
import { createServer as createHttpServer, type Server as HttpServer } from 'node:http';
import type { Socket } from 'node:net';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Networks } from '#cloud/network';
import { Failure, joinStreams, messageOf, systemClock } from '#common';
import type { Compute, ComputeHost } from '#compute-hooks';
import { PeerWork } from '#membership/peer-work';
import { Asking } from '#wire';
import type { RoleContext } from '../roles/context.ts';
import { alpn, type HostConnection, type KnownHost, metadataPath } from './protocols.ts';
import { hostTag } from './registry.ts';

export interface SessionParts {
  readonly context: RoleContext;
  /** These two fail while their service is not running. */
  networks(): Networks;
  compute(): Compute;
  readonly space: ComputeHost['space'];
}

const Hello = Type.Object({ nbdSocketPath: Type.String({ minLength: 1, maxLength: 107 }) });

export class HostSessions {
  /** The failing background work of the hosts. */
  readonly work: PeerWork;
  private readonly parts: SessionParts;
  private readonly joined = new Map<string, { readonly sinceUs: number; leave(): void }>();
  private readonly hostOf = new WeakMap<Socket, string>();
  private readonly metadata: HttpServer;

  constructor(parts: SessionParts) {
    this.parts = parts;
    this.work = new PeerWork(systemClock, parts.context.log);
    this.metadata = createHttpServer((request, response) => {
      const [, network = '', address = ''] = [
        '',
        request.headers['pileus-network'],
        request.headers['pileus-address'],
      ].map(String);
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

  take(connection: HostConnection, socket: Socket): void {
    this.lead(connection, socket).catch((error: unknown) => {
      const host = connection.host.name;
      this.parts.context.log.warn(
        { host },
        `the connection of a compute host failed: ${messageOf(error)}`,
      );
      socket.destroy();
    });
  }

  private async lead({ host, protocol }: HostConnection, socket: Socket): Promise<void> {
    const { networks, context } = this.parts;
    switch (protocol) {
      case alpn.host:
        return await this.welcome(host, socket);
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

  private async welcome({ name, tunnel }: KnownHost, socket: Socket): Promise<void> {
    const { context, space } = this.parts;
    const [networks, compute] = [this.parts.networks(), this.parts.compute()];
    // Not at the top: this service also runs with `--only storage`.
    const { RemoteHypervisor } = await import('#compute-hooks');
    // One that comes again before it was noticed that it had gone takes its own place.
    this.joined.get(name)?.leave();
    const asking = new Asking(socket, { clock: systemClock });
    const hello = await asking.call('hello', {});
    if (!Value.Check(Hello, hello))
      throw new Failure(
        'invalid',
        'bad-hello',
        'A compute host sent a malformed response. Check that it runs a compatible version',
      );
    const leaveNetwork = networks.hosts.join({
      hostname: name,
      asking,
      address: tunnel.split('/')[0],
    });
    const hypervisor = new RemoteHypervisor(asking, { clock: systemClock, log: context.log });
    const network = networks.hosts.get(name);
    const leaveCompute = await compute.join({
      name,
      hypervisor,
      space,
      nbdSocketPath: hello.nbdSocketPath,
      ...(network === undefined ? {} : { network }),
    });
    const member = {
      sinceUs: systemClock.nowUs(),
      leave: () => {
        if (this.joined.get(name) === member) this.joined.delete(name);
        leaveCompute();
        leaveNetwork();
        asking.close();
      },
    };
    this.joined.set(name, member);
    void this.work.follow(name, asking);
    context.log.info({ host: name }, 'a compute host has joined');
    void asking.ended.then(() => {
      context.log.warn({ host: name }, 'a compute host is unreachable');
      member.leave();
    });
  }

  dismiss(name: string): void {
    this.joined.get(name)?.leave();
  }

  sinceUs(name: string): number | undefined {
    return this.joined.get(name)?.sinceUs;
  }

  close(): void {
    for (const { leave } of this.joined.values()) leave();
  }
}
