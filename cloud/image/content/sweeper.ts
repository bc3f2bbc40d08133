/** Periodic cleanup of expired transfers, unreferenced data and old tasks. */
import { reportFailure, reportSuccess, type Timer } from '#common';
import type { ImageCore } from '../core.ts';
import { measureEarlierVolumes } from '../images/unpacked.ts';
import { removeExpiredTasks } from '../tasks/task-rows.ts';
import { deleteDropped } from './contents.ts';
import { dropOrphanedContents, endTransfers } from './transfers.ts';

export class Sweeper {
  private readonly core: ImageCore;
  private timer: Timer | undefined;
  private sweeping: Promise<void> | undefined;
  private closed = false;
  private isMeasured = false;

  constructor(core: ImageCore) {
    this.core = core;
  }

  /** Ends the transfers that this process held before its restart. */
  async open(): Promise<void> {
    await this.core.change((tx) => endTransfers(this.core, tx, { heldBefore: true }));
    this.schedule(0);
  }

  async close(): Promise<void> {
    this.closed = true;
    this.timer?.cancel();
    await this.sweeping;
  }

  private schedule(delayMs: number): void {
    if (this.closed) return;
    this.timer = this.core.clock.after(delayMs, () => {
      this.sweeping = this.sweep().finally(() => this.schedule(this.core.settings.sweepMs));
    });
  }

  private async sweep(): Promise<void> {
    const { core } = this;
    try {
      await core.change(async (tx) => {
        await endTransfers(core, tx, {});
        await dropOrphanedContents(tx);
      });
      await removeExpiredTasks(core);
      await deleteDropped(core);
      this.isMeasured ||= await measureEarlierVolumes(core);
      reportSuccess(core.observers, { name: 'image cleanup' });
    } catch (error) {
      reportFailure(core.observers, { name: 'image cleanup' }, error);
      // The next sweep repeats it.
      if (!this.closed) core.log.error({ err: error }, 'image cleanup failed');
    }
  }
}
