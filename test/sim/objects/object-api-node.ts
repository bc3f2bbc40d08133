/** A simulated API node with the object service and its background work. */

import {
  type BackgroundWork,
  type Clock,
  defaultsOf,
  isFailure,
  MemoryDisk,
  noObservers,
  type Random,
  randomHex,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import { ContainerRows, type ObjectService, objectReferrers, sharedBlobCheck } from '#objects';
import { type SharedByWorkers, sharedByWorkers } from '#objects/containers/shared-by-workers';
import { proxySettings, s3Settings } from '#proxy';
import { createObjectService } from '../../../objects/create-service.ts';
import { lifecycleWork } from '../../../proxy/s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from '../../../proxy/s3/notify/notifier.ts';
import { ApiNode, type ApiNodeParts, type ApiWorker } from '../simulation/api-node.ts';
import { defaultIntervals } from '../simulation/timing-profiles.ts';
import { anyOf } from '../simulation/workers.ts';
import type { ClusterProfile } from './cluster-profile.ts';
import type { LifecycleDeletions } from './lifecycle-deletions.ts';
import { lifecycleDayMs } from './model-container.ts';

const secret = Buffer.alloc(32, 9);
const restMs = 60_000;
/** Few enough that blobs share counters. */
const holdCounters = 64;

const { storageClasses } = defaultsOf(s3Settings);
export const settings = settingsWith(proxySettings, {
  // Inline objects are never erasure-coded, so they would never change storage class.
  inlineBytesMax: 200,
  blobBytesMax: 20_000,
  bodyBufferBytes: 9_000,
  partBytesMin: 1,
  bodyDurationMsMax: defaultIntervals.bodyMs,
  bodyIdleMs: 600_000,
  erasurePolicies: 'cold=2+1',
  classPolicies: 'GLACIER_IR=cold',
});

export class ObjectApiNode {
  readonly front: ApiNode;
  private readonly random: Random;
  private readonly fail: (error: unknown) => void;
  private readonly deletions: Pick<LifecycleDeletions, 'delete'>;
  private readonly profile: ClusterProfile;
  /** Holds the deletion queue. It loses power at every restart. */
  private disk = new MemoryDisk();
  private services: readonly ObjectService[];

  constructor(
    parts: Omit<ApiNodeParts, 'referrers' | 'movingReferences'>,
    deletions: Pick<LifecycleDeletions, 'delete'>,
    profile: ClusterProfile,
  ) {
    this.profile = profile;
    this.deletions = deletions;
    this.random = parts.random;
    this.fail = (error) => parts.network.fail(error);
    this.front = new ApiNode({
      ...parts,
      referrers: objectReferrers,
      movingReferences: (tables, clock) => ({
        movingRows: new ContainerRows(tables),
        stillNeeded: sharedBlobCheck(tables, clock),
      }),
    });
    this.services = this.begin();
    this.front.onBegin = () => {
      this.services = this.begin();
    };
  }

  get name(): string {
    return this.front.name;
  }

  /** Returns `died` if the process died during the request, whose outcome is then unknown. */
  async ask<T>(run: (service: ObjectService) => Promise<T>): Promise<T | 'died'> {
    const { services, front } = this;
    const service = anyOf(services, this.random);
    const { clock } = front;
    // A paused process accepts no request until it resumes.
    return await front.request(async () => {
      await new Promise<void>((resolve) => clock.run(resolve));
      return await run(service);
    });
  }

  serviceClock(): Clock {
    const { clock } = this.front;
    const corrected = 1 - this.profile.serviceSkewMs / this.profile.versionSkewMs;
    const lessSkewed = (us: number) => us - Math.round(clock.skew.us * corrected);
    return {
      nowUs: () => lessSkewed(clock.nowUs()),
      earliestUs: () => lessSkewed(clock.earliestUs()),
      latestUs: () => lessSkewed(clock.latestUs()),
      isConfirmed: () => clock.isConfirmed(),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, run) => clock.after(delayMs, run),
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    };
  }

  private begin(): readonly ObjectService[] {
    const isShared = this.front.workers.length > 1;
    const shared = sharedByWorkers(isShared ? randomHex(this.random, 8) : '', holdCounters);
    this.disk = this.disk.crash(this.random);
    const services = this.front.workers.map((worker) => this.createService(worker, shared));
    const [main] = services;
    if (main !== undefined) this.startWork(main);
    if (services.length > 1)
      for (const { shards } of services) this.repeat(shards.watch).catch(this.fail);
    return services;
  }

  private createService({ cluster, threads }: ApiWorker, shared: SharedByWorkers): ObjectService {
    const clock = this.serviceClock();
    const devices = () =>
      this.front.membership.view.devices.filter((one) => one !== undefined && one.weight > 0);
    return createObjectService({
      workers: threads && { ...shared, threads },
      tables: cluster.tables,
      blobs: cluster.blobs,
      clock,
      random: this.random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings,
      secret,
      deletions: { disk: this.disk, path: '/deletions' },
      deviceCount: () => devices().length,
    });
  }

  /** Runs in the main thread. */
  private startWork(service: ObjectService): void {
    const clock = this.serviceClock();
    const remove: ObjectService['objects']['delete'] = (ref, options = {}) =>
      this.deletions.delete(ref, options, async () =>
        // The process may have died while the deletion was held back.
        service === this.services[0]
          ? await this.ask(() => service.objects.delete(ref, options))
          : 'died',
      );
    const objects = { ...service, objects: { ...service.objects, delete: remove } };
    const lifecycle = lifecycleWork({
      objects,
      clock,
      log: silentLogger,
      observers: noObservers,
      notifier: silentNotifier,
      settings: { lifecycleDayS: lifecycleDayMs / 1000, lifecycleRestS: 60, storageClasses },
    });
    for (const work of [lifecycle, service.shards.work]) this.repeat(work).catch(this.fail);
  }

  /** Paces background work as in production: continuously while busy, otherwise after a pause. */
  private async repeat(work: Pick<BackgroundWork, 'step'>): Promise<void> {
    const { signal } = new AbortController();
    const { clock } = this.front;
    for (;;) {
      let outcome = 'idle';
      try {
        outcome = await work.step(signal);
      } catch (error) {
        if (!isFailure(error)) throw error;
      }
      await clock.sleep(outcome === 'busy' ? 100 : restMs * (0.5 + this.random.unit()));
    }
  }
}
