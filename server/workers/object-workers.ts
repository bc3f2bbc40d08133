/**
 * The main thread's side of the object API in the other workers.
 *
 * Every running worker has a cluster client and an object service, since it may own slices.
 */

import type { KeyAndCertificate } from '#common';
import type { SlowCalls } from '#common/work/slow-calls';
import { type ClusterMap, encodeMap } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import type { FolderKeys } from '#membership/keys/folder-keys';
import type { IdentityLease } from '#membership/members/member-slot';
import type { Membership, RingFollower } from '#membership/membership';
import { movedAddressOf } from '#membership/ports';
import type { ObjectService } from '#objects';
import { RequestLog, RequestRecorder, type TrafficCounts } from '#proxy';
import type { TlsIdentity } from '#wire';
import type { ControlPlane, ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';
import { listenForObjects, type ObjectListenerParts } from './object-api.ts';
import {
  type MainCalls,
  type ObjectWorkerCalls,
  offerCalls,
  type TrafficEntries,
  type WorkerCalls,
} from './worker-calls.ts';

export interface ObjectWorkersParts {
  readonly folder: DataFolder;
  readonly slowCalls: SlowCalls;
  readonly membership: Membership;
  readonly salt: Buffer;
  readonly masterKeys: FolderKeys;
  readonly soleCoordinator: boolean;
  /** For connections to other nodes; renewed in place. */
  readonly nodeTls: TlsIdentity;
  readonly control: ControlPlane;
  lease(): IdentityLease | undefined;
}

/** A fifth of a member's lease. */
const borrowedLeaseMs = 500;

/** With a single worker, only `listen` and the request log have an effect. */
export class ObjectWorkers implements RingFollower {
  readonly requestLog: RequestLog;
  /** The main thread's. */
  readonly requests: RequestRecorder;
  private readonly parts: ObjectWorkersParts;
  private readonly context: ServerContext;
  /** The newest map that the workers were given, which the main thread may not use yet. */
  private followed: ClusterMap | undefined;
  /** Counted by workers that have ended. */
  private uncollected: TrafficEntries[] = [];

  constructor(parts: ObjectWorkersParts, context: ServerContext) {
    this.parts = parts;
    this.context = context;
    const { folder, slowCalls } = parts;
    const { clock, log, metrics, settings } = context;
    this.requestLog = new RequestLog({
      disk: folder.disk,
      path: folder.path('log', 'requests'),
      settings: settings.proxy,
      reserveBytes: settings.storage.reserveBytes,
      clock,
      log,
      metrics,
      collect: () => Promise.all([this.requests.flush(), this.each((one) => one.flushRequests())]),
    });
    this.requests = new RequestRecorder({ clock, slowCalls, keep: this.requestLog.keep });
  }

  /** Runs before the main thread's own object service exists. */
  async open(opened: AsyncDisposableStack): Promise<void> {
    const { membership, salt, soleCoordinator } = this.parts;
    const { handoverKey } = this.parts.masterKeys;
    const { workers } = this.context;
    opened.defer(() => this.requestLog.close());
    if (workers === undefined) return;
    offerCalls(workers.threads, mainCalls(this.parts, this.requestLog));
    const leave = await workers.addRole<ObjectWorkerCalls & WorkerCalls>({
      load: (worker) => worker.loadObjects(),
      join: (worker) => {
        const { member, addresses } = membership;
        const map = encodeMap(this.followed ?? membership.map);
        return worker.openObjects({ map, member, addresses, salt, handoverKey, soleCoordinator });
      },
      mayLeave: (worker) => worker.prepareToEnd(),
      leave: async (worker) => {
        this.uncollected.push(await worker.takeTraffic());
        await worker.closeObjects().finally(() => worker.closeCluster());
      },
    });
    opened.defer(leave);
    workers.writeTo(membership.devices);
  }

  /** Closes the object services of all workers together. */
  async closeObjects(own: ObjectService): Promise<void> {
    await Promise.all([own.close(), this.each((worker) => worker.closeObjects())]);
  }

  readonly follow: RingFollower['follow'] = (_ring, _devices, map) => {
    const { member, addresses } = this.parts.membership;
    this.followed = map;
    return this.each((worker) => worker.follow(encodeMap(map), member, addresses));
  };

  identityChanged(): Promise<void> {
    return this.each((worker) => worker.identityChanged());
  }

  /** Adds what the other workers have counted since the last call. */
  async collectTraffic(into: TrafficCounts): Promise<void> {
    await this.each(async (worker) => void this.uncollected.push(await worker.takeTraffic()));
    for (const [account, lines] of this.uncollected.splice(0).flat()) {
      into.add([[account, new Map(lines)]]);
      for (const [, { incomingBytes, outgoingBytes }] of lines) {
        into.total.incomingBytes += incomingBytes;
        into.total.outgoingBytes += outgoingBytes;
      }
    }
  }

  async listen(
    parts: Omit<ObjectListenerParts, 'workers'>,
    opened: AsyncDisposableStack,
  ): Promise<ObjectApi> {
    const { workers, settings } = this.context;
    if (workers === undefined)
      return await listenForObjects({ ...parts, workers }, this.context, opened);
    const { baseAddress, tls } = parts;
    const [own, others] = [new AsyncDisposableStack(), new AsyncDisposableStack()];
    opened.defer(async () => void (await Promise.all([own.disposeAsync(), others.disposeAsync()])));
    const handlers = await listenForObjects({ ...parts, workers }, this.context, own);
    others.defer(
      await workers.addRole<ObjectWorkerCalls>({
        join: (worker) => worker.listen(baseAddress, tls?.pair),
        leave: (worker) => worker.closeListeners(),
      }),
    );
    const replace = (pair: KeyAndCertificate) => this.each((one) => one.replaceCertificate(pair));
    if (tls !== undefined) {
      others.defer(tls.follow((pair) => void replace(pair)));
      // It may have been renewed meanwhile.
      await replace(tls.pair);
    }
    for (const service of ['s3', 'swift'] as const)
      others.defer(
        await workers.spread(movedAddressOf(baseAddress, service, settings.api), 'http'),
      );
    return handlers;
  }

  private async each(call: (worker: ObjectWorkerCalls) => Promise<void>): Promise<void> {
    await this.context.workers?.each(call);
  }
}

function mainCalls({ control, lease, nodeTls }: ObjectWorkersParts, log: RequestLog): MainCalls {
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
    // The block is only lent.
    keepRequests: async (stream, block) => log.keep(stream, Buffer.from(block)),
    clientCertificate: async () => ({ ...nodeTls }),
  };
}
