/**
 * Serves 169.254.169.254 in each network of a host, from a namespace on the network's service port.
 * A short-lived child opens the listening socket there and passes it to this process, so no proxy
 * is needed. The network and the source address, which port security enforces, identify the guest.
 */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import * as http from 'node:http';
import type { Server, Socket } from 'node:net';
import { type Clock, Failure, ifThere, type Logger, messageOf, Shares } from '#common';
import type { Subnet } from '../model/document.ts';
import type { Network, Port } from '../model/documents.ts';
import { withPrefixLength } from '../ovn/naming.ts';
import {
  addVethArgs,
  ensureNamespace,
  hasDevice,
  hasNamespace,
  run,
  succeeds,
} from './commands.ts';
import { attach, detach } from './host-network.ts';
import { metadataNamespace, metadataVeth } from './names.ts';
import type { HostSwitch } from './switch.ts';

const address = '169.254.169.254';
const requestMs = 30_000;
const connectionsMax = 256;

export interface MetadataClient {
  readonly portId: string;
  readonly deviceId: string;
  readonly projectId: string;
  readonly networkId: string;
  readonly address: string;
}

export type MetadataHandler = (
  request: http.IncomingMessage,
  response: http.ServerResponse,
  client: MetadataClient,
) => void;

export interface MetadataEndpoint {
  readonly network: Pick<Network, 'id' | 'mtu'>;
  readonly port: Pick<Port, 'id' | 'mac_address' | 'device_id' | 'fixed_ips'>;
  readonly subnets: readonly Pick<Subnet, 'id' | 'cidr'>[];
}

export interface MetadataParts {
  readonly host: HostSwitch;
  readonly log: Logger;
  readonly clock: Clock;
  handler(): MetadataHandler | undefined;
  whoIs(networkId: string, address: string): Promise<MetadataClient | undefined>;
}

export class MetadataEndpoints {
  private readonly parts: MetadataParts;
  private readonly open = new Map<string, { server: http.Server; stamp: string }>();
  private swept = false;

  constructor(parts: MetadataParts) {
    this.parts = parts;
  }

  /** Creates these endpoints and removes all others. Idempotent. */
  async ensure(endpoints: readonly MetadataEndpoint[]): Promise<void> {
    const desired = new Set(endpoints.map((endpoint) => endpoint.network.id));
    if (!this.swept)
      await removeMetadataNamespaces(
        this.parts.host,
        [...desired].map((id) => this.namespaceOf(id)),
      );
    this.swept = true;
    for (const id of this.open.keys()) if (!desired.has(id)) await this.remove(id);
    for (const endpoint of endpoints) {
      const stamp = JSON.stringify([
        endpoint.port.id,
        endpoint.port.fixed_ips,
        endpoint.network.mtu,
      ]);
      const held = this.open.get(endpoint.network.id);
      if (held?.stamp === stamp) continue;
      try {
        await this.place(endpoint);
        const server = held?.server ?? (await this.listen(endpoint.network.id));
        this.open.set(endpoint.network.id, { server, stamp });
      } catch (error) {
        this.parts.log.warn(
          { err: error, network: endpoint.network.id },
          `failed to set up a network's metadata service: ${messageOf(error)}`,
        );
      }
    }
  }

  private namespaceOf(networkId: string): string {
    return metadataNamespace(this.parts.host.options.tag, networkId);
  }

  private async place({ network, port, subnets }: MetadataEndpoint): Promise<void> {
    const { host } = this.parts;
    const namespace = this.namespaceOf(network.id);
    const { outer, inner } = metadataVeth(port.id);
    const inside = { namespace };
    await ensureNamespace(namespace);
    if (!(await hasDevice(inner, namespace))) {
      await succeeds('ip', ['link', 'delete', outer], { namespace: host.options.namespace });
      // The veth pair is created in the switch's namespace, and one end is moved.
      await host.tool('ip', ...addVethArgs(outer, inner, namespace));
    }
    await host.tool('ip', 'link', 'set', outer, 'up');
    await run(
      'ip',
      ['link', 'set', inner, 'address', port.mac_address, 'mtu', String(network.mtu)],
      inside,
    );
    await run('ip', ['link', 'set', 'lo', 'up'], inside);
    await run('ip', ['link', 'set', inner, 'up'], inside);
    if (host.datapath === 'netdev') await run('ethtool', ['-K', inner, 'tx', 'off'], inside);
    await run('ip', ['address', 'replace', `${address}/32`, 'dev', inner], inside);
    for (const fixed of port.fixed_ips) {
      const subnet = subnets.find((one) => one.id === fixed.subnet_id);
      if (subnet === undefined) continue;
      const own = withPrefixLength(subnet, fixed.ip_address);
      await run('ip', ['address', 'replace', own, 'dev', inner], inside);
    }
    await attach(host, outer, {
      id: port.id,
      macAddress: port.mac_address,
      deviceId: port.device_id,
    });
  }

  private async listen(networkId: string): Promise<http.Server> {
    const handed = await handedSocket(this.namespaceOf(networkId), this.parts.clock);
    const server = serverForGuests((request, response) => {
      this.answer(networkId, request, response).catch((error: unknown) => {
        this.parts.log.warn({ err: error }, `metadata request failed: ${messageOf(error)}`);
        if (!response.headersSent) response.writeHead(500);
        response.end();
      });
    });
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(handed, () => resolve());
    });
    return server;
  }

  private async answer(
    networkId: string,
    request: http.IncomingMessage,
    response: http.ServerResponse,
  ): Promise<void> {
    const source = (request.socket.remoteAddress ?? '').replace(/^::ffff:/, '');
    const who = await this.parts.whoIs(networkId, source);
    const handler = this.parts.handler();
    if (who === undefined) response.writeHead(404).end('404 Not Found\n');
    else if (handler === undefined)
      response.writeHead(503).end('The metadata service is starting. Try again shortly.\n');
    else handler(request, response, who);
  }

  private async remove(networkId: string): Promise<void> {
    const held = this.open.get(networkId);
    this.open.delete(networkId);
    held?.server.close();
    held?.server.closeAllConnections();
    // After a failure the next `ensure` sweeps again.
    this.swept = false;
    await removeNamespace(this.parts.host, this.namespaceOf(networkId));
    this.swept = true;
  }

  /** Removes all endpoints, including those of an earlier process. */
  async close(): Promise<void> {
    for (const { server } of this.open.values()) {
      server.close();
      server.closeAllConnections();
    }
    this.open.clear();
    await removeMetadataNamespaces(this.parts.host);
  }
}

async function removeNamespace(host: HostSwitch, namespace: string): Promise<void> {
  const list = ['-o', 'link', 'show', 'type', 'veth'];
  const links = hasNamespace(namespace) ? await run('ip', list, { namespace }) : '';
  for (const [, id] of links.matchAll(/pmi([0-9a-f-]{11})/g)) {
    const outer = `pmo${id}`;
    // A stopped switch cannot be configured, and deleting the link is enough.
    if (host.isSwitching) await detach(host, outer);
    await succeeds('ip', ['link', 'delete', outer], { namespace: host.options.namespace });
  }
  await succeeds('ip', ['netns', 'delete', namespace]);
}

export async function removeMetadataNamespaces(
  host: HostSwitch,
  keep: readonly string[] = [],
): Promise<void> {
  for (const namespace of ifThere(() => fs.readdirSync('/run/netns')) ?? [])
    if (namespace.startsWith(`pm-${host.options.tag}-`) && !keep.includes(namespace))
      await removeNamespace(host, namespace);
}

export function serverForGuests(listener: http.RequestListener): http.Server {
  const server = http.createServer(
    {
      requestTimeout: requestMs,
      headersTimeout: requestMs,
      keepAliveTimeout: 5_000,
      maxHeaderSize: 16_384,
    },
    listener,
  );
  // A network may have guests of several projects. Port security prevents forged addresses.
  const shares = new Shares(connectionsMax);
  server.on('connection', (socket: Socket) => {
    const guest = socket.remoteAddress ?? '';
    if (shares.tryTake(guest)) socket.once('close', () => shares.release(guest));
    else socket.destroy();
  });
  // Simple clients such as nc half-close after the request, and must still get the response.
  return Object.assign(server, { httpAllowHalfOpen: true });
}

const handMs = 15_000;

const childText = `
const server = require('node:net').createServer();
server.listen({ host: '0.0.0.0', port: 80 }, () => process.send('socket', server, {}, () => process.exit(0)));
server.on('error', (error) => process.send(String(error), () => process.exit(1)));
`;

function handedSocket(namespace: string, clock: Clock): Promise<Server> {
  return new Promise((resolve, reject) => {
    const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, '-e', childText], {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    });
    const fail = (why: string) =>
      reject(
        new Failure(
          'unreachable',
          'metadata-socket',
          `The metadata service cannot listen in namespace ${namespace} and will retry: ${why}`,
        ),
      );
    const timer = clock.after(handMs, () => child.kill('SIGKILL'));
    child.on('message', (message, handle) => {
      timer.cancel();
      if (handle === undefined || handle === null) fail(String(message));
      else resolve(handle as Server);
    });
    child.on('error', (error) => fail(error.message));
    child.on('exit', (code) => {
      timer.cancel();
      if (code !== 0) fail(`the helper process exited with code ${code}`);
    });
  });
}
