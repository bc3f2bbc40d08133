/** Switches open volumes to `replicated` when the cloud grows. Others switch at their next open. */
import { isFailure, type Timer } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import { needsReplication, withDefaultDurability } from '../../engine/head/durability.ts';
import type { OpenVolumes } from '../open-volumes.ts';

export class DefaultDurability {
  private readonly context: EngineContext;
  private readonly held: OpenVolumes;
  private retry: Timer | undefined;
  private isStopped = false;

  constructor(context: EngineContext, held: OpenVolumes) {
    this.context = context;
    this.held = held;
  }

  /** A volume that cannot switch now, for example on a full cluster, is retried. */
  async apply(): Promise<void> {
    const { cluster, log } = this.context;
    for (const volume of this.held.volumes()) {
      if (volume.failed !== undefined || !needsReplication(volume.head, cluster)) continue;
      try {
        await volume.change((head) => withDefaultDurability(head, cluster), 'replicated');
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        const facts = { err: error, volumeId: volume.id };
        log.warn(facts, 'could not switch a volume to replicated durability; retrying');
        this.applyLater();
      }
    }
  }

  applyLater(): void {
    if (this.isStopped) return;
    const { clock, settings } = this.context;
    this.retry ??= clock.after(settings.retryMsMax, () => {
      this.retry = undefined;
      void this.apply();
    });
  }

  stop(): void {
    this.isStopped = true;
    this.retry?.cancel();
  }
}
