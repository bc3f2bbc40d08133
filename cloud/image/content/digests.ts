/**
 * Hashes of whole images, made beside whoever serves requests: one thread hashes for all, and ends when nobody has anything to hash. Bytes are copied
 * into a few buffers that go there and come back, so that what was lent can be given back at once, and a reader that is faster waits.
 */
import { hash } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { Failure } from '#common';

export type Algorithm = 'md5' | 'sha512';
export type Found = Readonly<Record<Algorithm, string>>;
export type Bytes = Uint8Array<ArrayBuffer>;

/** What the thread is told of one image; its bytes come by the port. */
export interface Task {
  readonly algorithms: readonly Algorithm[];
  readonly port: MessagePort;
}

const bufferBytes = 1024 * 1024;
const buffersMax = 3;
/** More than are ever hashed at once: whoever waits for a place would keep a client waiting. */
const tasksMax = 4_096;

export class Digests {
  private threads: Piscina<Task, Found | undefined> | undefined;

  /** Passes on what `bytes` yields, and tells its hashes behind the last of it. */
  async *of(
    bytes: AsyncIterable<Buffer>,
    algorithms: readonly Algorithm[],
    onResult: (digests: Found) => void,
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

  private begin(task: Task): Promise<Found | undefined> {
    this.threads ??= new Piscina({
      filename: fileURLToPath(new URL('./digest-thread.ts', import.meta.url)),
      name: 'digest',
      minThreads: 0,
      maxThreads: 1,
      concurrentTasksPerWorker: tasksMax,
      // Buffers come as messages, which a thread that waits for tasks alone would not see.
      atomics: 'disabled',
      execArgv: [],
    });
    return this.threads.run(task, { transferList: [task.port] });
  }
}

class Digest {
  private readonly algorithms: readonly Algorithm[];
  private readonly begin: (port: MessagePort) => Promise<Found | undefined>;
  private port: MessagePort | undefined;
  private readonly free: Bytes[] = [];
  private allocated = 0;
  private filling: Bytes | undefined;
  private filled = 0;
  private digests: Found | undefined;
  private failure: Failure | undefined;
  private onReply: (() => void) | undefined;

  constructor(
    algorithms: readonly Algorithm[],
    begin: (port: MessagePort) => Promise<Found | undefined>,
  ) {
    this.algorithms = algorithms;
    this.begin = begin;
  }

  /** The bytes are the caller's again when this resolves. */
  async update(bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length; ) {
      this.filling ??= await this.buffer();
      const length = Math.min(bytes.length - done, bufferBytes - this.filled);
      this.filling.set(bytes.subarray(done, done + length), this.filled);
      done += length;
      this.filled += length;
      if (this.filled === bufferBytes) this.flush(this.filling);
    }
  }

  async finish(): Promise<Found> {
    const last = this.filling?.subarray(0, this.filled) ?? new Uint8Array();
    // What fits into one buffer is not worth a thread.
    if (this.port === undefined)
      return Object.fromEntries(
        this.algorithms.map((name) => [name, hash(name, last, 'hex')]),
      ) as Found;
    if (this.filling !== undefined) this.flush(this.filling);
    this.port.postMessage('finish');
    while (this.digests === undefined) await this.nextReply();
    return this.digests;
  }

  /** The thread drops what is not finished. */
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
