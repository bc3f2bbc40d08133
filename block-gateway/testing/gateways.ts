/** Gateways over one in-memory cluster, each of which can freeze at any storage call. */
import {
  type BackgroundWork,
  createMetrics,
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { noKeyStore } from '../engine/ciphers.ts';
import { singleMachine } from '../engine/cluster-traits.ts';
import type { BlockGatewaySettings } from '../settings.ts';
import { createVolumes, type VolumesOfGateway } from '../volumes/volumes.ts';
import { advanceUntilSettled, compressSync } from './engine-fixture.ts';
import { MemoryStore } from './memory-store.ts';

export interface FreezingGateway {
  readonly volumes: VolumesOfGateway;
  /** Freezes after `steps` steps. A storage call is two steps: before and after its effect. */
  freezeIn(steps: number): void;
  /** Fails that step with `no-quorum`. */
  failIn(steps: number): void;
  /** Runs `work` to its end at that step. */
  waitIn(steps: number, work: () => Promise<void>): void;
  readonly frozen: Promise<'frozen'>;
  /** Remains true after `wake`. */
  hasFrozen(): boolean;
  wake(): void;
}

/** Runs one round of a job, and fails with the error that it reports. */
export async function runToIdle(work: BackgroundWork): Promise<void> {
  const { signal } = new AbortController();
  while ((await work.step(signal)) !== 'idle');
  if (work.lastError !== undefined) throw work.lastError;
}

export class Gateways {
  readonly store: MemoryStore;
  readonly clock: VirtualClock;
  private readonly settings: BlockGatewaySettings;
  private started = 0;

  constructor(
    settings: BlockGatewaySettings,
    store = new MemoryStore(),
    clock = new VirtualClock(),
  ) {
    this.clock = clock;
    this.settings = settings;
    this.store = store;
  }

  /** Copies the rows, blobs and time, without any gateway. */
  async copy(): Promise<Gateways> {
    const copy = new Gateways(this.settings, this.store.survivors());
    await copy.clock.advance(this.clock.monotonicMs());
    copy.started = this.started;
    return copy;
  }

  async start(cluster = singleMachine, keys = noKeyStore): Promise<FreezingGateway> {
    const { rows, contents, fences } = this.store;
    const view = Object.assign(new MemoryStore(), { rows, contents, fences });
    const volumes = await createVolumes({
      cluster,
      keys,
      tables: view.tables,
      blobs: view.blobs,
      gateway: `gateway-${++this.started}`,
      disk: new MemoryDisk(),
      folder: '/log',
      settings: this.settings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      clock: this.clock,
      random: seededRandom(this.started),
      metrics: createMetrics(),
      compress: compressSync,
    });
    const frozen = Promise.withResolvers<'frozen'>();
    const woken = Promise.withResolvers<void>();
    let left = Number.POSITIVE_INFINITY;
    let untilFailure = 0;
    let wait = { steps: 0, work: async () => {} };
    view.hook = async () => {
      if (--wait.steps === 0) return await wait.work();
      if (--untilFailure === 0)
        throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
      if (--left > 0) return;
      frozen.resolve('frozen');
      await woken.promise;
    };
    const freezeIn = (steps: number) => {
      left = steps;
    };
    return {
      volumes,
      freezeIn,
      failIn: (steps) => {
        untilFailure = steps;
      },
      waitIn: (steps, work) => {
        wait = { steps, work };
      },
      frozen: frozen.promise,
      hasFrozen: () => left <= 0,
      wake: woken.resolve,
    };
  }

  ended<T>(work: Promise<T>): Promise<T> {
    return advanceUntilSettled(this.clock, work);
  }
}
