/** Uploads the bodies of one leaf. The bodies are stored only when `flush` has returned. */
import { hash } from 'node:crypto';
import { Gate, inParallel, type MemoryBudget } from '#common';
import { backupStep } from '../backup-step.ts';
import { type Body, chunkBytes, chunkFile, chunksOf } from '../repository/bodies.ts';
import type { ByteRange } from '../repository/file-store.ts';
import { pathOf, type Repository, unlessDamaged } from '../repository/repository.ts';

interface Bytes {
  /** Chunks that the target has under the same identity are not sent again. */
  readonly identity: string;
  readonly size: number;
  read(range: ByteRange): Promise<Buffer>;
}

const packedBytesMax = 2 ** 20;
const inFlightMax = 4;

export class BodyWriter {
  private readonly repository: Repository;
  private readonly generation: string;
  private readonly memory: MemoryBudget;
  private readonly slots = new Gate({ name: 'backup', inFlightMax, waitingMax: 1_000 });
  private pack: { file: string; bytes: number; messages: Buffer[]; bodies: Body[] } | undefined;
  private failure: { readonly error: unknown } | undefined;

  constructor(repository: Repository, generation: string, memory: MemoryBudget) {
    this.memory = memory;
    this.repository = repository;
    this.generation = generation;
  }

  async write({ identity, size, read }: Bytes): Promise<Body> {
    if (size <= packedBytesMax)
      return await backupStep(this.memory, size, async () =>
        this.addToPack(await read({ offset: 0, length: size })),
      );
    const { repository } = this;
    // The name repeats after an interruption, so a large object resumes at its missing chunks.
    const file = `${this.generation}-${hash('sha256', identity).slice(0, 24)}`;
    await inParallel(chunksOf(size), inFlightMax, (range) =>
      this.slots.within(async () => {
        const path = pathOf(chunkFile(file, range.offset));
        if (size > chunkBytes && (await this.atTarget(unlessDamaged(repository.store.has(path)))))
          return;
        await backupStep(this.memory, range.length, async () =>
          this.atTarget(repository.write(path, await read(range))),
        );
      }),
    );
    return { file, size };
  }

  /** Stores bytes of unknown length. */
  async writeStream(stream: AsyncIterable<Buffer>): Promise<Body> {
    const body = { file: this.repository.newFile(this.generation), size: 0 };
    let [waiting, length]: [Buffer[], number] = [[], 0];
    const writeChunk = async () => {
      const bytes = Buffer.concat(waiting);
      const chunk = bytes.subarray(0, chunkBytes);
      await this.repository.write(pathOf(chunkFile(body.file, body.size)), chunk);
      body.size += chunk.length;
      this.memory.noteUsed(3 * chunk.length);
      [waiting, length] = [[bytes.subarray(chunkBytes)], length - chunk.length];
    };
    for await (const piece of stream) {
      waiting.push(piece);
      for (length += piece.length; length >= chunkBytes;) await writeChunk();
    }
    if (length > 0) await writeChunk();
    return body;
  }

  async flush(): Promise<void> {
    const { pack } = this;
    this.pack = undefined;
    if (pack === undefined) return;
    for (const body of pack.bodies) body.of = pack.bytes;
    await this.atTarget(this.repository.putEncrypted(pathOf(pack.file), pack.messages));
  }

  /** A failure of the target is never one object's alone, because a pack holds others. */
  throwIfTargetFailed(): void {
    if (this.failure !== undefined) throw this.failure.error;
  }

  private async addToPack(bytes: Buffer): Promise<Body> {
    const { repository } = this;
    this.pack ??= { file: repository.newFile(this.generation), bytes: 0, messages: [], bodies: [] };
    const { pack } = this;
    const body = { file: pack.file, size: bytes.length, at: pack.bytes };
    const message = repository.encrypt(pathOf(pack.file), pack.bytes, bytes);
    pack.bodies.push(body);
    pack.messages.push(message);
    pack.bytes += message.length;
    if (pack.bytes >= chunkBytes) await this.flush();
    return body;
  }

  private atTarget<T>(request: Promise<T>): Promise<T> {
    return request.catch((error: unknown) => {
      this.failure ??= { error };
      throw error;
    });
  }
}
