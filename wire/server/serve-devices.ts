/** Serves devices to other nodes: a session per connection, over frames on a socket or over gRPC. */
import { type Address, type Clock, type Logger, pollUntil, type Random } from '#common';
import type { DeviceService } from '../device-service.ts';
import type { Link } from '../link.ts';
import type { WireSettings } from '../settings.ts';
import { type Listener, listenSockets } from '../socket/listen.ts';
import { type Tls, tlsMaterial } from '../tls.ts';
import { type RingEpochs, Session } from './session.ts';

export interface ServeParts {
  /** By the ring's device numbers. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** Port 0 takes a free one. */
  readonly address: Address;
  readonly tls: Tls;
  readonly cluster: string;
  /** Left out: every client's ring will do. */
  readonly ringEpochs?: RingEpochs;
  readonly settings: WireSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface DeviceServer {
  /** Where it listens. */
  readonly address: Address;
  /** The oldest ring that clients may go by has changed: those who go by an older one are sent away. */
  endStale(): void;
  /** Lets requests in flight and blobs under way end for a moment, then ends every connection. The devices stay open. */
  close(): Promise<void>;
}

export async function serveDevices(parts: ServeParts): Promise<DeviceServer> {
  const sessions = new Set<Session>();
  const onEnd = (session: Session) => sessions.delete(session);
  const offersGrpc = parts.settings.transport === 'auto' && tlsMaterial(parts.tls) !== undefined;
  const serve = (link: Link) => {
    sessions.add(new Session({ ringEpochs: anyRing, ...parts, link, onEnd, offersGrpc }));
  };
  const listener = await listenSockets({ ...parts, serve });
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
/** A blob that was begun while another machine was away may have too few copies without this one. */
const blobsWaitMs = 10_000;
const closeStepMs = 10;

async function close(
  listener: Listener,
  sessions: ReadonlySet<Session>,
  clock: Clock,
): Promise<void> {
  listener.leave();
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
  await listener.close();
}
