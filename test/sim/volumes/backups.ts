/** A slow backup store that survives gateway restarts. */

import type { BackupRecord, BackupStore } from '#block-gateway';
import { type Random, unlimitedMemory, type VirtualClock } from '#common';
import { noKeyStore } from '../../../block-gateway/engine/ciphers.ts';
import { MemoryBackups } from '../../../block-gateway/testing/memory-backups.ts';
import { restoreInto } from '../../../block-gateway/volumes/backups/restore.ts';
import { stampsIn } from './stamps.ts';
import type { Point } from './volume-model.ts';

export class SlowBackups implements BackupStore {
  private readonly inner = new MemoryBackups();
  private readonly time: VirtualClock;
  private readonly random: Random;

  constructor(time: VirtualClock, random: Random) {
    this.time = time;
    this.random = random;
  }

  async put(name: string, chunks: readonly Buffer[]): Promise<void> {
    const copies = chunks.map((chunk) => Buffer.from(chunk));
    await this.wait();
    await this.inner.put(name, copies);
  }

  async get(name: string): Promise<Buffer> {
    await this.wait();
    return await this.inner.get(name);
  }

  async has(name: string): Promise<boolean> {
    await this.wait();
    return await this.inner.has(name);
  }

  async list(folder: string) {
    await this.wait();
    return await this.inner.list(folder);
  }

  async delete(name: string): Promise<void> {
    await this.wait();
    await this.inner.delete(name);
  }

  /** Restores the backup into memory, and returns any difference from the model. */
  async misread(record: BackupRecord, { content, bounds }: Point): Promise<string | undefined> {
    const { sizeBytes } = record;
    const all = Buffer.alloc(sizeBytes);
    const write = async (offset: number, source: Buffer, from: number, length: number) => {
      source.copy(all, offset, from, from + length);
    };
    const request = { record, store: this.inner, name: record.id, project: '' };
    await restoreInto({ sizeBytes, write }, request, {
      keys: noKeyStore,
      memoryBudget: unlimitedMemory,
    });
    return content.copy().settle(stampsIn(all, 0), bounds);
  }

  /** One delay in twenty is long enough for the caller to die or lose its lease. */
  private async wait(): Promise<void> {
    const usualMs = 5 + this.random.unit() * 20;
    await this.time.sleep(this.random.below(20) === 0 ? usualMs * 200 : usualMs);
  }
}
