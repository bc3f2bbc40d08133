/** The blobs that one client is streaming. Each runs its steps in the order of their frames. */
import { Failure, giveBack } from '#common';
import type { BlobOpening } from '../codec/messages.ts';
import type { BlobWriter, DeviceService } from '../device-service.ts';

interface OpenWriter {
  /** Rejects if the blob could not be opened. The open request reports the error. */
  readonly opened: Promise<BlobWriter>;
  tail: Promise<BlobWriter>;
}

export class OpenWriters {
  private readonly writers = new Map<number, OpenWriter>();
  private readonly writersMax: number;
  private isLeaving = false;

  constructor(writersMax: number) {
    this.writersMax = writersMax;
  }

  get size(): number {
    return this.writers.size;
  }

  leave(): void {
    this.isLeaving = true;
  }

  async open(id: number, device: DeviceService, opening: BlobOpening): Promise<void> {
    if (this.isLeaving) {
      const message = 'The storage node is shutting down. Retry later';
      throw new Failure('unreachable', 'node-leaving', message);
    }
    if (this.writers.size >= this.writersMax) {
      const message = 'Too many concurrent blob writes. Retry later';
      throw new Failure('busy', 'too-many-waiting', message);
    }
    if (this.writers.has(id)) {
      const message = 'A blob writer was opened twice. Report this as a bug';
      throw new Failure('invalid', 'bad-message', message);
    }
    const opened = device.openBlob(opening.key, opening.options);
    this.writers.set(id, { opened, tail: opened });
    try {
      await opened;
    } catch (error) {
      this.writers.delete(id);
      throw error;
    }
  }

  async append(id: number, data: Buffer): Promise<void> {
    let isHandedOver = false;
    try {
      await this.step(this.find(id), (writer) => {
        isHandedOver = true;
        return writer.append([data], () => giveBack(data));
      });
    } finally {
      if (!isHandedOver) giveBack(data);
    }
  }

  async commit(id: number): Promise<void> {
    const entry = this.find(id);
    try {
      await this.step(entry, (writer) => writer.commit());
    } catch (error) {
      await abortWhenOpen(entry);
      throw error;
    } finally {
      this.writers.delete(id);
    }
  }

  /** Succeeds if the writer has already ended. */
  async abort(id: number): Promise<void> {
    const entry = this.writers.get(id);
    this.writers.delete(id);
    if (entry !== undefined) await abortWhenOpen(entry);
  }

  async abortAll(): Promise<void> {
    const entries = [...this.writers.values()];
    this.writers.clear();
    await Promise.all(entries.map(abortWhenOpen));
  }

  private find(id: number): OpenWriter {
    const entry = this.writers.get(id);
    if (entry !== undefined) return entry;
    const message = 'The blob writer is not open. Restart the write';
    throw new Failure('invalid', 'no-such-writer', message);
  }

  /** After a failed step, all later steps fail too. */
  private async step(entry: OpenWriter, run: (writer: BlobWriter) => Promise<void>): Promise<void> {
    const next = entry.tail.then(async (writer) => {
      await run(writer);
      return writer;
    });
    entry.tail = next;
    await next;
  }
}

async function abortWhenOpen(entry: OpenWriter): Promise<void> {
  const [opened] = await Promise.allSettled([entry.opened]);
  if (opened.status === 'fulfilled') await opened.value.abort();
}
