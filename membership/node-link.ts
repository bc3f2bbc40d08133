/** A node's connection to the controller, which reconnects indefinitely and receives cluster maps. */
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { type Logger, systemClock, type Undo, type WorkHealth } from '#common';
import { nodeServerName, serveCalls, type TlsIdentity } from '#wire';
import { type ClusterMap, decodeMap } from './cluster-map.ts';
import { nodeAlpn } from './links.ts';
import { Outage } from './outage.ts';
import { workCalls } from './peer-work.ts';
import { abilities, version } from './version.ts';

export interface NodeLinkParts {
  readonly name: string;
  readonly role: 'storage' | 'front';
  readonly controller: { readonly host: string; readonly port: number };
  readonly tls: TlsIdentity;
  readonly log: Logger;
  readonly work: WorkHealth;
  /** Resolves when the map is in force here, to the epoch that is: a newer one stays. */
  takeUp(map: ClusterMap): Promise<number>;
  /** The controller is out of reach: heard at each attempt. */
  unheard?(): void;
  /** The controller has said what its program can do; releases before `version-heads` say nothing. */
  greeted?(abilities: readonly unknown[]): void;
}

const againMs = 1000;

export function stayLinked(parts: NodeLinkParts, opened: Undo): void {
  const closing = new AbortController();
  const running = link(parts, closing.signal);
  opened.add(async () => {
    closing.abort();
    await running;
  });
}

async function link(parts: NodeLinkParts, signal: AbortSignal): Promise<void> {
  const { name, role, log } = parts;
  const calls = {
    hello: async (args: unknown) => {
      const { abilities: theirs } = args as { readonly abilities?: unknown };
      parts.greeted?.(Array.isArray(theirs) ? theirs : []);
      return { name, role, version, abilities };
    },
    ...workCalls(parts.work),
    map: async (args: unknown) => {
      const { map: document } = args as { readonly map?: unknown };
      const map = decodeMap(document, 'the controller');
      return { epoch: await parts.takeUp(map) };
    },
  };
  const outage = new Outage('the controller', log);
  while (!signal.aborted) {
    try {
      const socket = await joined(parts, signal);
      outage.over();
      const serving = serveCalls(socket, calls, { clock: systemClock, log });
      const end = () => serving.close();
      signal.addEventListener('abort', end, { once: true });
      await serving.ended;
      signal.removeEventListener('abort', end);
    } catch (error) {
      outage.failed(error);
      parts.unheard?.();
    }
    await systemClock.sleep(againMs, signal).catch(() => undefined);
  }
}

export function tlsTo(
  controller: { readonly host: string; readonly port: number },
  authority: string,
): ConnectionOptions {
  return { ...controller, ca: authority, servername: nodeServerName, minVersion: 'TLSv1.3' };
}

function joined({ controller, tls }: NodeLinkParts, signal: AbortSignal): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({
      ...tlsTo(controller, tls.authority),
      cert: tls.certificate,
      key: tls.key,
      ALPNProtocols: [nodeAlpn.node],
    });
    const giveUp = () => socket.destroy(new Error('closing'));
    signal.addEventListener('abort', giveUp, { once: true });
    socket.once('secureConnect', () => {
      signal.removeEventListener('abort', giveUp);
      resolve(socket);
    });
    socket.once('error', reject);
  });
}
