/** A node's connection to the controller. It receives maps, and reconnects indefinitely. */
import type { TLSSocket } from 'node:tls';
import { Value } from 'typebox/value';
import type { Clock, Failure, JobStatus, Logger, WorkHealth } from '#common';
import { type CallHandler, connectWithinCluster, serveCalls, type TlsIdentity } from '#wire';
import { type ClusterMap, decodeMap } from '../cluster-map.ts';
import { alpn, type ClusterPort, tlsTo } from '../cluster-port.ts';
import { ProgramIdentity } from '../program-identity.ts';
import { workCalls } from '../status/peer-work.ts';
import { releaseMismatch, version } from '../version.ts';
import type { NodeWitness } from './node-witness.ts';
import { OutageLog } from './outage.ts';

export interface ControllerConnectionParts {
  readonly clock: Clock;
  readonly name: string;
  readonly role: 'storage' | 'front';
  /** Where a storage node serves its devices. */
  readonly address?: ClusterPort;
  /**
   * The addresses are tried one at a time: a member that is not the controller closes the
   * connection.
   */
  controllers(): readonly ClusterPort[];
  readonly tls: TlsIdentity;
  readonly log: Logger;
  readonly work: WorkHealth;
  /** The jobs of all workers. */
  jobs(): Promise<readonly JobStatus[]>;
  /** Further calls that the controller may make. */
  readonly calls?: Readonly<Record<string, CallHandler>>;
  /** Resolves with the epoch in force here, which may be newer than the map's. */
  adopt(map: ClusterMap): Promise<number>;
  /** On a storage node. */
  readonly witness?: NodeWitness;
  /** Called after each failed attempt to reach the controller. */
  onUnreachable?(): void;
  /**
   * The controller's release cannot run beside this node's release, so this node must stop serving.
   */
  refused(mismatch: Failure): void;
}

const retryMs = 1000;
const connectMsMax = 5000;

export function stayConnected(
  parts: ControllerConnectionParts,
  opened: AsyncDisposableStack,
): void {
  const closing = new AbortController();
  const running = link(parts, closing.signal);
  opened.defer(async () => {
    closing.abort();
    await running;
  });
}

async function link(parts: ControllerConnectionParts, signal: AbortSignal): Promise<void> {
  const { name, role, log, clock } = parts;
  let mismatch: Failure | undefined;
  const calls = {
    hello: async (args: unknown) => {
      mismatch = releaseMismatch('The controller', Value.Parse(ProgramIdentity, args).version);
      outage.over();
      // The controller then refuses this answer too, shows that in `node list`, and disconnects.
      return { name, role, version, address: parts.address };
    },
    ...workCalls(parts.work),
    ...parts.calls,
    ...(parts.witness && { witness: parts.witness.call }),
    jobs: () => parts.jobs(),
    map: async (args: unknown) => {
      const { map: document } = args as { readonly map?: unknown };
      const map = decodeMap(document, 'the controller');
      return { epoch: await parts.adopt(map) };
    },
  };
  const outage = new OutageLog('the controller', log);
  for (let attempt = 0; !signal.aborted; attempt++) {
    const controllers = parts.controllers();
    const controller = controllers[attempt % controllers.length];
    if (controller === undefined) return;
    try {
      const socket = await connectToController(controller, { tls: parts.tls, clock }, signal);
      const serving = serveCalls(socket, calls, { clock, log });
      const end = () => serving.close();
      signal.addEventListener('abort', end, { once: true });
      await serving.ended;
      parts.witness?.disconnected();
      signal.removeEventListener('abort', end);
    } catch (error) {
      outage.failed(error);
      parts.onUnreachable?.();
      parts.witness?.unreachable(controllers.length);
    }
    if (mismatch !== undefined) {
      log.error(mismatch.message);
      return parts.refused(mismatch);
    }
    await clock.sleep(retryMs, signal).catch(() => undefined);
  }
}

function connectToController(
  controller: ClusterPort,
  { tls, clock }: { tls: TlsIdentity; clock: Clock },
  signal: AbortSignal,
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connectWithinCluster(
      {
        ...tlsTo(controller, tls.authority),
        cert: tls.certificate,
        key: tls.key,
        ALPNProtocols: [alpn.node],
      },
      { authority: tls.authority, clock },
    );
    const giveUp = () => socket.destroy(new Error('closing'));
    signal.addEventListener('abort', giveUp, { once: true });
    const limit = clock.after(connectMsMax, () => socket.destroy(new Error('timed out')));
    const settled = () => {
      limit.cancel();
      signal.removeEventListener('abort', giveUp);
    };
    socket.once('secureConnect', () => resolve(socket)).once('error', reject);
    socket.once('secureConnect', settled).once('close', settled);
  });
}
