/** All clients of a storm. Each verifies its own reads. */
import { seededRandom } from '#common';
import { SharedCounter } from './shared-counter.ts';
import type { StormClient } from './storm-client.ts';
import { StormLoad } from './storm-load.ts';
import { VersionedObjects } from './versioned-objects.ts';
import { WriteOnceObjects } from './write-once-objects.ts';

const lanes = 8;

export interface ClientsOptions {
  readonly seed: number;
  /** The average pause between the requests of one client. */
  readonly restMs: number;
}

export class Clients {
  readonly kept: WriteOnceObjects;
  private readonly load: StormLoad;
  private readonly versions: VersionedObjects;
  private readonly counter: SharedCounter;
  private readonly options: ClientsOptions;

  constructor(client: StormClient, options: ClientsOptions) {
    this.options = options;
    this.load = new StormLoad(client, lanes, options.seed);
    this.kept = new WriteOnceObjects(client);
    this.versions = new VersionedObjects(client);
    this.counter = new SharedCounter(client);
  }

  /** The number of acknowledged writes. */
  get acknowledged(): number {
    return this.load.acknowledged + this.versions.acknowledged + this.counter.acknowledged;
  }

  get wrong(): readonly string[] {
    return [this.load, this.kept, this.versions, this.counter].flatMap(({ wrong }) => wrong);
  }

  async prepare(): Promise<void> {
    await this.load.prepare();
    await this.kept.prepare();
    await this.versions.prepare();
    await this.counter.prepare();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { seed, restMs } = this.options;
    await Promise.all([
      this.load.run(restMs, signal),
      this.kept.watch(signal),
      this.versions.run(restMs, seededRandom(seed * 1000 + 101), signal),
      this.counter.run(restMs, seededRandom(seed * 1000 + 102), signal),
    ]);
  }

  /** Returns all violations so far. Call it after the cluster has recovered. */
  async check(): Promise<readonly string[]> {
    await this.load.check();
    await this.kept.checkAll();
    await this.versions.check();
    await this.counter.check();
    return this.wrong;
  }
}
