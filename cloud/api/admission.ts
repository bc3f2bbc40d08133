/** Which API requests are served now, which wait, and which are refused. Every pool is shared by tenant. */
import { Failure, FairGate, Shares } from '#common';
import type { Caller } from './routes.ts';

export interface AdmissionBounds {
  /** Requests that one service works on, and that wait for it; reads and changes are counted apart. */
  readonly inFlightMax: number;
  readonly waitingMax: number;
  /** Requests whose bodies stream. They last as long as their clients like, so none waits. */
  readonly streamsMax: number;
  readonly connectionsMax: number;
}

/** `own`: the route waits in a fair queue of its own. */
export type Queue = 'reads' | 'changes' | 'streams' | 'own';

/** Whose share a caller uses: the project's, or without a project the user's own. */
export const tenantOf = ({ userId, projectId }: Pick<Caller, 'userId' | 'projectId'>): string =>
  projectId ?? `user ${userId}`;

export class Admission {
  private readonly bounds: AdmissionBounds;
  private readonly gates = new Map<string, FairGate>();
  /** Requests of all services, waiting or served: each holds a connection. */
  private readonly requests: Shares;

  constructor(bounds: AdmissionBounds) {
    this.bounds = bounds;
    this.requests = new Shares(bounds.connectionsMax);
  }

  /** Waits for a place, and returns the function that frees it. Fails `busy` past the tenant's share. */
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
    const gate = this.gates.get(options.name) ?? new FairGate(options);
    this.gates.set(options.name, gate);
    return gate;
  }
}
