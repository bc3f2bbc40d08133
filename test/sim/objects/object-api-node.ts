/** A process with the whole object service and its background work, over a simulated API node: with each life of that a new one begins. */

import { type Clock, defaultsOf, isFailure, type Random, silentLogger } from '#common';
import { lentBlobs, type ObjectService, objectReferrers } from '#objects';
import { proxySettings, s3Settings } from '#proxy';
import { createObjectService } from '../../../objects/create-service.ts';
import { lifecycleWork } from '../../../proxy/s3/lifecycle/worker.ts';
import { silentNotifier } from '../../../proxy/s3/notify/notifier.ts';
import { ApiNode, type ApiNodeParts } from '../simulation/api-node.ts';
import { paces } from '../simulation/tempo.ts';
import { lifecycleDayMs } from './box.ts';
import type { ClusterProfile } from './cluster-profile.ts';
import type { LifecycleDeletions } from './lifecycle-deletions.ts';

const secret = Buffer.alloc(32, 9);

const { storageClasses } = defaultsOf(s3Settings);
export const settings = {
  ...defaultsOf(proxySettings),
  // Smaller blobs are never kept in fragments, and so would never move to another class.
  inlineBytesMax: 200,
  blobBytesMax: 20_000,
  bodyBufferBytes: 9_000,
  partBytesMin: 1,
  bodyDurationMsMax: paces.bodyMs,
  bodyIdleMs: 600_000,
  erasurePolicies: 'cold=2+1',
  classPolicies: 'GLACIER_IR=cold',
};

export class ObjectApiNode {
  readonly front: ApiNode;
  private readonly random: Random;
  private readonly fail: (error: unknown) => void;
  private readonly deletions: Pick<LifecycleDeletions, 'delete'>;
  private readonly profile: ClusterProfile;
  private service: ObjectService;

  constructor(
    parts: Omit<ApiNodeParts, 'referrers' | 'stillNeeded'>,
    deletions: Pick<LifecycleDeletions, 'delete'>,
    profile: ClusterProfile,
  ) {
    this.profile = profile;
    this.deletions = deletions;
    this.random = parts.random;
    this.fail = (error) => parts.network.fail(error);
    this.front = new ApiNode({ ...parts, referrers: objectReferrers, stillNeeded: lentBlobs });
    this.service = this.begin();
    this.front.onBegin = () => {
      this.service = this.begin();
    };
  }

  get name(): string {
    return this.front.name;
  }

  /** Undefined when the process died over it: then nobody knows. */
  async ask<T>(run: (service: ObjectService) => Promise<T>): Promise<T | 'died'> {
    const { service, front } = this;
    const { clock } = front;
    // Who stands still takes no request before it wakes.
    return await front.ask(async () => {
      await new Promise<void>((resolve) => clock.run(resolve));
      return await run(service);
    });
  }

  private serviceClock(): Clock {
    const { clock } = this.front;
    const corrected = 1 - this.profile.serviceSkewMs / this.profile.versionSkewMs;
    return {
      nowUs: () => clock.nowUs() - Math.round(clock.skew.us * corrected),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, run) => clock.after(delayMs, run),
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    };
  }

  private begin(): ObjectService {
    const { cluster } = this.front;
    const clock = this.serviceClock();
    const devices = () =>
      this.front.membership.view.devices.filter((one) => one !== undefined && one.weight > 0);
    const service = createObjectService({
      tables: cluster.tables,
      blobs: cluster.blobs,
      clock,
      random: this.random,
      log: silentLogger,
      settings,
      secret,
      withoutEpochs: () => this.profile.nodesWithoutEpochs,
      deviceCount: () => devices().length,
    });
    const remove: ObjectService['objects']['delete'] = (ref, options = {}) =>
      this.deletions.delete(ref, options, async () =>
        // The process may have died while the deletion was held back.
        service === this.service
          ? await this.ask(() => service.objects.delete(ref, options))
          : 'died',
      );
    const objects = { ...service, objects: { ...service.objects, delete: remove } };
    const lifecycle = lifecycleWork({
      objects,
      clock,
      log: silentLogger,
      notifier: silentNotifier,
      settings: { lifecycleDayS: lifecycleDayMs / 1000, lifecycleRestS: 60, storageClasses },
    });
    const { signal } = new AbortController();
    for (const work of [lifecycle, service.shards.work])
      this.repeat(() => work.step(signal), 60_000).catch(this.fail);
    return service;
  }

  /** As `cli` runs background work: at once while there is some, else after a rest. */
  private async repeat(step: () => Promise<string>, restMs: number): Promise<void> {
    const { clock } = this.front;
    for (;;) {
      let outcome = 'idle';
      try {
        outcome = await step();
      } catch (error) {
        if (!isFailure(error)) throw error;
      }
      await clock.sleep(outcome === 'busy' ? 100 : restMs * (0.5 + this.random.unit()));
    }
  }
}
