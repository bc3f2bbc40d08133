/** Admission control: serves, queues or rejects requests, sharing each pool fairly by tenant. */
import { Failure, FairGate, Shares } from '#common';
import type { Caller, Queue } from './routes.ts';

export interface AdmissionBounds {
  /** Per service. Reads and writes are counted separately. */
  readonly inFlightMax: number;
  readonly waitingMax: number;
  /** Streaming requests last as long as the client takes, so they are never queued. */
  readonly streamsMax: number;
  readonly connectionsMax: number;
}

/** The tenant that a caller counts against: the project, or the user if there is none. */
export const tenantOf = ({ userId, projectId }: Pick<Caller, 'userId' | 'projectId'>): string =>
  projectId ?? `user ${userId}`;

/**
 * The total size of all large bodies that are being read or handled. Parsed, they take several
 * times as much.
 */
const bodiesBytesMax = 24 * 2 ** 20;

export class Admission {
  /** The gate counts bytes. Each waiting request has some of its body in the kernel's buffers. */
  readonly bodies = new FairGate({
    name: 'api-bodies',
    inFlightMax: bodiesBytesMax,
    waitingMax: 128,
  });
  private readonly bounds: AdmissionBounds;
  private readonly gates = new Map<string, FairGate>();
  /** Queued and running requests of all services; each holds a connection. */
  private readonly requests: Shares;

  constructor(bounds: AdmissionBounds) {
    this.bounds = bounds;
    this.requests = new Shares(bounds.connectionsMax);
  }

  /** Waits for a slot and returns its release function. Fails `busy` above the tenant's share. */
  async enter(tenant: string, service: string, queue: Queue): Promise<() => void> {
    if (!this.requests.tryTake(tenant))
      throw new Failure(
        'busy',
        'too-many-waiting',
        'Too many requests are in progress; retry later',
      );
    const gate = this.gateOf(service, queue);
    try {
      await gate?.enter(tenant);
    } catch (error) {
      this.requests.release(tenant);
      throw error;
    }
    return () => {
      gate?.leave(tenant);
      this.requests.release(tenant);
    };
  }

  private gateOf(service: string, queue: Queue): FairGate | undefined {
    if (queue === 'own') return undefined;
    const { inFlightMax, waitingMax, streamsMax } = this.bounds;
    const options =
      queue === 'streams'
        ? { name: 'api-streams', inFlightMax: streamsMax, waitingMax: 0 }
        : { name: `api-${service}-${queue}`, inFlightMax, waitingMax };
    return this.gates.getOrInsertComputed(options.name, () => new FairGate(options));
  }
}
