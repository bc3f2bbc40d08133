/**
 * The main thread's side of the object API in the other workers.
 *
 * Every worker opens its cluster client and object service before any request arrives, since it
 * owns the rows of its slices.
 */
import { ensureFree, startWorker, systemClock, systemNet, Undo } from '#common';
import { encodeMap } from '#membership/cluster-map';
import type { IdentityLease } from '#membership/members/member-slot';
import type { Membership, RingFollower } from '#membership/membership';
import { addressOf } from '#membership/ports';
import type { ObjectService } from '#objects';
import type { TrafficCounts } from '#proxy';
import type { TlsIdentity } from '#wire';
import type { ControlPlane, ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';
import { listenForObjects, type ObjectListenerParts } from './object-api.ts';
import { type MainCalls, type ObjectWorkerCalls, offerCalls } from './worker-calls.ts';
import { workerServices } from './worker-listeners.ts';

export interface ObjectWorkersParts {
  readonly membership: Membership;
  readonly salt: Buffer;
  readonly soleCoordinator: boolean;
  /** For connections to other nodes; renewed in place. */
  readonly nodeTls: TlsIdentity;
  readonly control: ControlPlane;
  lease(): IdentityLease | undefined;
}

/** A fifth of a member's lease. */
const borrowedLeaseMs = 500;
const retryMs = 60_000;

/** With a single worker, only `listen` has an effect. */
export class ObjectWorkers implements RingFollower {
  private readonly parts: ObjectWorkersParts;
  private readonly context: ServerContext;

  constructor(parts: ObjectWorkersParts, context: ServerContext) {
    this.parts = parts;
    this.context = context;
  }

  /** Runs before the main thread's own object service exists. */
  async open(opened: Undo): Promise<void> {
    const { membership, salt, soleCoordinator } = this.parts;
    const { workers } = this.context;
    if (workers === undefined) return;
    offerCalls(workers.threads, mainCalls(this.parts));
    const { map, member } = membership;
    const start = { map: encodeMap(map), member, salt, soleCoordinator };
    await this.each((worker) => worker.openObjects(start));
    opened.add(() => this.each((worker) => worker.closeCluster()));
  }

  /** Closes the object services of all workers together. */
  async closeObjects(own: ObjectService): Promise<void> {
    await Promise.all([own.close(), this.each((worker) => worker.closeObjects())]);
  }

  readonly follow: RingFollower['follow'] = (_ring, _devices, map) => {
    const { member, addresses } = this.parts.membership;
    return this.each((worker) => worker.follow(encodeMap(map), member, addresses));
  };

  identityChanged(): Promise<void> {
    return this.each((worker) => worker.identityChanged());
  }

  /** Adds what the other workers have counted since the last call. */
  async collectTraffic(into: TrafficCounts): Promise<void> {
    await this.each(async (worker) => {
      for (const [account, lines] of await worker.takeTraffic()) {
        into.add([[account, new Map(lines)]]);
        for (const [, { incomingBytes, outgoingBytes }] of lines) {
          into.total.incomingBytes += incomingBytes;
          into.total.outgoingBytes += outgoingBytes;
        }
      }
    });
  }

  /** The main thread listens at once, and the others in the background, with retries. */
  async listen(parts: Omit<ObjectListenerParts, 'workers'>, opened: Undo): Promise<ObjectApi> {
    const { workers, log } = this.context;
    if (workers === undefined)
      return await listenForObjects({ ...parts, workers }, this.context, opened);
    const { baseAddress, tls } = parts;
    // With SO_REUSEPORT, another cloud could otherwise listen on the same ports unnoticed.
    for (const service of workerServices)
      await ensureFree(systemNet, addressOf(baseAddress, service));
    const own = new Undo();
    opened.add(async () => {
      await Promise.all([own.run(), this.each((worker) => worker.closeListeners())]);
    });
    const handlers = await listenForObjects({ ...parts, workers }, this.context, own);
    let isListening = false;
    const step = async () => {
      if (isListening) return 'idle' as const;
      await this.each(async (worker) => {
        await worker.listen(baseAddress, tls?.pair);
        // It may have been renewed meanwhile.
        if (tls !== undefined) await worker.replaceCertificate(tls.pair);
      });
      isListening = true;
      return 'idle' as const;
    };
    const pace = { clock: systemClock, log, restRatio: 0, idleMs: retryMs };
    const listening = startWorker({ name: 'listeners of the workers', step }, pace);
    opened.add(() => listening.stop());
    const unfollow = tls?.follow((pair) => void this.each((one) => one.replaceCertificate(pair)));
    opened.add(() => unfollow?.());
    return handlers;
  }

  private async each(call: (worker: ObjectWorkerCalls) => Promise<void>): Promise<void> {
    await this.context.workers?.each(call);
  }
}

function mainCalls({ control, lease, nodeTls }: ObjectWorkersParts): MainCalls {
  return {
    logIn: (projectUser, password) => control.logIn(projectUser, password),
    validateLentToken: (token) => control.validateLentToken(token),
    publishIdentity: (how) => control.publishIdentity(how),
    confirmLease: async () => {
      await lease()?.confirm();
      return lease()?.isCurrent(borrowedLeaseMs) === false ? 0 : borrowedLeaseMs;
    },
    stored: async (accounts) => {
      for (const account of accounts) control.stored(account);
    },
    clientCertificate: async () => ({ ...nodeTls }),
  };
}
