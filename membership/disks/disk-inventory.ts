/** The mount and drives of one file system, collected in the background and cached. */
import type { Clock, Logger, Timer } from '#common';
import type { DiskDetails } from '#storage-node';
import type { Mount } from '../folder/mount-table.ts';
import type { BlockDevices } from './block-devices.ts';
import { findSmartctl, runSmartctl, withSmart } from './smart.ts';

export interface InventoryParts {
  /** 0 means never. */
  readonly smartIntervalMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  findBlockDevices(mount: Mount): Promise<BlockDevices>;
}

/** Starting a program for each drive would delay the start of the process. */
const firstSmartMs = 2000;

export class DiskInventory {
  facts: DiskDetails = { drives: [] };
  /** Resolves when `facts` has the drives. */
  readonly identified: Promise<void> = Promise.resolve();
  private readonly parts: InventoryParts;
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(mount: Mount | undefined, parts: InventoryParts) {
    this.parts = parts;
    if (mount === undefined) return;
    this.facts = { mountPoint: mount.mountPoint, fileSystem: mount.fileSystem, drives: [] };
    this.identified = this.run(firstSmartMs, async () => {
      this.facts = { ...this.facts, ...(await parts.findBlockDevices(mount)) };
    });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  /** The next check is scheduled after this one ends, so a hung drive blocks at most one check. */
  private run(nextMs: number, work: () => Promise<void>): Promise<void> {
    const { clock, log, smartIntervalMs } = this.parts;
    return work()
      .catch((err: unknown) => log.warn({ err }, 'cannot identify the drives of a device'))
      .then(() => {
        if (this.isClosed || smartIntervalMs === 0 || this.facts.drives.length === 0) return;
        this.timer = clock.after(
          nextMs,
          () => void this.run(smartIntervalMs, () => this.checkSmart()),
        );
      });
  }

  private async checkSmart(): Promise<void> {
    const program = await findSmartctl();
    if (program === undefined) return;
    for (const [at, drive] of this.facts.drives.entries()) {
      if (this.isClosed) return;
      const checked = withSmart(drive, await runSmartctl(program, drive), this.parts.clock.nowUs());
      if (checked.smart?.passed === false && drive.smart?.passed !== false)
        this.parts.log.error({ drive: checked }, 'the drive failed its SMART check; replace it');
      this.facts = { ...this.facts, drives: this.facts.drives.with(at, checked) };
    }
  }
}
