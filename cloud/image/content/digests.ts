/**
 * Hashes whole images in one shared thread, which exits when idle. Data is copied into a few
 * buffers that travel to the thread and back, so the caller can reuse its own buffer at once, and a
 * fast reader gets backpressure.
 */
import { hash } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { Failure } from '#common';

export type Algorithm = 'md5' | 'sha512';
export type ImageHashes = Readonly<Record<Algorithm, string>>;
export type Bytes = Uint8Array<ArrayBuffer>;

export interface HashJob {
  readonly algorithms: readonly Algorithm[];
  readonly port: MessagePort;
}

const bufferBytes = 1024 * 1024;
const buffersMax = 3;
/** High enough that no task is ever queued, because that would stall a client. */
const tasksMax = 4_096;

export class Digests {
  private threads: Piscina<HashJob, ImageHashes | undefined> | undefined;

  /** Passes `bytes` through, and reports the hashes after the last chunk. */
  async *of(
    bytes: AsyncIterable<Buffer>,
    algorithms: readonly Algorithm[],
    onResult: (digests: ImageHashes) => void,
  ): AsyncGenerator<Buffer> {
    const digest = new Digest(algorithms, (port) => this.begin({ algorithms, port }));
    try {
      for await (const chunk of bytes) {
        await digest.update(chunk);
        yield chunk;
      }
      onResult(await digest.finish());
    } finally {
      digest.close();
    }
  }

  private begin(task: HashJob): Promise<ImageHashes | undefined> {
    this.threads ??= new Piscina({
      filename: fileURLToPath(new URL('./digest-thread.ts', import.meta.url)),
      name: 'digest',
      minThreads: 0,
      maxThreads: 1,
      concurrentTasksPerWorker: tasksMax,
      // Buffers arrive as messages, which a thread blocked in `Atomics.wait` would miss.
      atomics: 'disabled',
      execArgv: [],
    });
    // @ts-expect-error Piscina infers this list's type from the wrong overload of `postMessage`.
    return this.threads.run(task, { transferList: [task.port] });
  }
}

class Digest {
  private readonly algorithms: readonly Algorithm[];
  private readonly begin: (port: MessagePort) => Promise<ImageHashes | undefined>;
  private port: MessagePort | undefined;
  private readonly free: Bytes[] = [];
  private allocated = 0;
  private filling: Bytes | undefined;
  private filled = 0;
  private digests: ImageHashes | undefined;
  private failure: Failure | undefined;
  private onReply: (() => void) | undefined;

  constructor(
    algorithms: readonly Algorithm[],
    begin: (port: MessagePort) => Promise<ImageHashes | undefined>,
  ) {
    this.algorithms = algorithms;
    this.begin = begin;
  }

  /** The caller may reuse `bytes` when this resolves. */
  async update(bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      this.filling ??= await this.buffer();
      const length = Math.min(bytes.length - done, bufferBytes - this.filled);
      this.filling.set(bytes.subarray(done, done + length), this.filled);
      done += length;
      this.filled += length;
      if (this.filled === bufferBytes) this.flush(this.filling);
    }
  }

  async finish(): Promise<ImageHashes> {
    const last = this.filling?.subarray(0, this.filled) ?? new Uint8Array();
    // Data that fits into one buffer is not worth a thread.
    if (this.port === undefined)
      return Object.fromEntries(
        this.algorithms.map((name) => [name, hash(name, last, 'hex')]),
      ) as ImageHashes;
    if (this.filling !== undefined) this.flush(this.filling);
    this.port.postMessage('finish');
    while (this.digests === undefined) await this.nextReply();
    return this.digests;
  }

  /** The thread discards an unfinished job. */
  close(): void {
    this.port?.close();
  }

  private flush(bytes: Bytes): void {
    this.port ??= this.open();
    this.port.postMessage({ bytes, length: this.filled }, [bytes.buffer]);
    this.filling = undefined;
    this.filled = 0;
  }

  private open(): MessagePort {
    const { port1: own, port2: theirs } = new MessageChannel();
    own.on('message', (bytes: Bytes) => {
      this.free.push(bytes);
      this.onReply?.();
    });
    this.begin(theirs).then(
      (digests) => {
        this.digests = digests;
        this.onReply?.();
      },
      (cause: unknown) => {
        const options = { cause };
        this.failure = new Failure(
          'unreachable',
          'hashing-failed',
          'The thread that computes image checksums stopped. Retry the request',
          options,
        );
        this.onReply?.();
      },
    );
    return own;
  }

  private async buffer(): Promise<Bytes> {
    for (;;) {
      const free = this.free.pop();
      if (free !== undefined) return free;
      if (this.allocated < buffersMax) {
        this.allocated++;
        return new Uint8Array(bufferBytes);
      }
      await this.nextReply();
    }
  }

  private async nextReply(): Promise<void> {
    if (this.failure === undefined)
      await new Promise<void>((resolve) => {
        this.onReply = resolve;
      });
    if (this.failure !== undefined) throw this.failure;
  }
}
