/**
 * Storage nodes reject an API node that missed a ring change. A starting API node therefore waits
 * for the controller's map first. Maps that arrive during startup are deferred until it ends, since
 * its components would miss them.
 */
import { type Clock, unlessLate } from '#common';
import type { ClusterMap } from '../cluster-map.ts';

/** The longest wait for a controller that is silent or whose machine is down. */
const controllerMsMax = 10_000;

export class ApiNodeStartup {
  private readonly contacted = Promise.withResolvers<void>();
  private readonly open = Promise.withResolvers<void>();
  private readonly adopt: (map: ClusterMap) => Promise<number>;
  private adopting: Promise<unknown> = Promise.resolve();
  private isOpening = false;

  constructor(adopt: (map: ClusterMap) => Promise<number>) {
    this.adopt = adopt;
  }

  /** Resolves when the current map has arrived, or when the stored map must be used instead. */
  async begin(clock: Clock): Promise<void> {
    await unlessLate(clock, controllerMsMax, this.contacted.promise);
    this.isOpening = true;
    await this.adopting;
  }

  opened(): void {
    this.open.resolve();
  }

  async receive(map: ClusterMap): Promise<number> {
    if (this.isOpening) await this.open.promise;
    const adopted = this.adopt(map);
    this.adopting = adopted.catch(() => undefined);
    const epoch = await adopted;
    this.contacted.resolve();
    return epoch;
  }

  onUnreachable(): void {
    this.contacted.resolve();
  }
}
