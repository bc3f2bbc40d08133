/** Serves devices to other nodes, with one session per framed connection or gRPC stream. */

import { type Address, type Clock, pollUntil } from '#common';
import type { DeviceService } from '../device-service.ts';
import { type Listener, type ListenParts, listenSockets } from '../socket/listen.ts';
import { tlsMaterial } from '../tls.ts';
import type { NodeTransport } from '../transport.ts';
import { type RingEpochs, Session, type SessionParts } from './session.ts';

export interface ServeParts extends Omit<ListenParts, 'serve' | 'drain'> {
  /** By device ID. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** Set by a node with a cluster client. A storage node has none, and owns no rows. */
  readonly rowOwner?: SessionParts['rowOwner'];
  /** Port 0 selects a free port. */
  readonly address: Address;
  readonly cluster: string;
  /** By default every client's ring is accepted. */
  readonly ringEpochs?: RingEpochs;
  readonly balance?: SessionParts['balance'];
}

export interface DeviceServer {
  readonly address: Address;
  endStale(): void;
  /** Briefly waits for requests and blobs in flight, then disconnects. The devices stay open. */
  close(): Promise<void>;
}

export async function serveDevices(parts: ServeParts): Promise<DeviceServer> {
  const sessions = new Set<Session>();
  const onEnd = (session: Session) => sessions.delete(session);
  const offersGrpc = parts.settings.transport === 'auto' && tlsMaterial(parts.tls) !== undefined;
  const sessionOf = new WeakMap<NodeTransport, Session>();
  const serve = (link: NodeTransport) => {
    const session = new Session({ ringEpochs: anyRing, ...parts, link, onEnd, offersGrpc });
    sessions.add(session);
    sessionOf.set(link, session);
  };
  const drain = async (link: NodeTransport) => {
    const session = sessionOf.get(link);
    if (session !== undefined) await endSessions(new Set([session]), parts.clock);
  };
  const listener = await listenSockets({ ...parts, serve, drain });
  return {
    address: listener.address,
    endStale: () => {
      for (const session of [...sessions]) session.endStale();
    },
    close: () => close(listener, sessions, parts.clock),
  };
}

const anyRing: RingEpochs = Object.freeze({ current: 0, least: 0 });

const closeWaitMs = 2000;
/** A blob that was started while another machine was down may need this node for its quorum. */
const blobsWaitMs = 10_000;
const closeStepMs = 10;

async function close(
  listener: Listener,
  sessions: ReadonlySet<Session>,
  clock: Clock,
): Promise<void> {
  listener.leave();
  await endSessions(sessions, clock);
  await listener.close();
}

async function endSessions(sessions: ReadonlySet<Session>, clock: Clock): Promise<void> {
  const fromMs = clock.monotonicMs();
  const isNeeded = (session: Session) => {
    session.leave();
    const waitedMs = clock.monotonicMs() - fromMs;
    if (session.writing > 0) return waitedMs < blobsWaitMs;
    return session.inFlight > 0 && waitedMs < closeWaitMs;
  };
  const polling = { clock, everyMs: closeStepMs, limitMs: Number.POSITIVE_INFINITY };
  await pollUntil(polling, () => [...sessions].filter(isNeeded).length === 0);
  for (const session of [...sessions]) session.end();
}
