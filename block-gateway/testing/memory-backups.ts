/** A backup store in memory. */
import { Failure } from '#common';
import { entriesOf } from '../backup-stores/folder-entries.ts';
import type { BackupStore } from '../volumes/backups/backup-types.ts';

export class MemoryBackups implements BackupStore {
  readonly objects: Map<string, Buffer>;

  constructor(objects = new Map<string, Buffer>()) {
    this.objects = objects;
  }

  async put(name: string, chunks: readonly Buffer[]): Promise<void> {
    this.objects.set(name, Buffer.concat(chunks));
  }

  async get(name: string): Promise<Buffer> {
    const found = this.objects.get(name);
    if (found !== undefined) return found;
    throw new Failure('missing', 'object-missing', 'There is no such object', { facts: { name } });
  }

  async has(name: string): Promise<boolean> {
    return this.objects.has(name);
  }

  list(folder: string) {
    return entriesOf(folder, [
      [...this.objects].map(([name, { length }]) => ({ name, bytes: length })),
    ]);
  }

  async delete(name: string): Promise<void> {
    this.objects.delete(name);
  }
}
