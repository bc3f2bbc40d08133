/** Connections in memory and on virtual time: bytes come late and in order; whoever dies or stands still reads nothing. */
import { type Server, Socket } from 'node:net';
import { nextTick } from 'node:process';
import { type Address, type Net, type Random, renderAddress, type VirtualClock } from '#common';

/** The process at one end. */
export interface Party {
  readonly isAlive: boolean;
  /** Lets something happen in it, now or when it goes on. */
  run(what: () => void): void;
}

export interface WireParts {
  readonly time: VirtualClock;
  readonly random: Random;
}

/** One end of a connection: a socket to whoever holds it, without a system below. */
class End extends Socket {
  private readonly parts: WireParts;
  private readonly own: Party;
  private other: End | undefined;
  private lastMs = 0;

  constructor(parts: WireParts, own: Party) {
    super({ allowHalfOpen: true });
    this.parts = parts;
    this.own = own;
  }

  join(other: End): void {
    this.other = other;
  }

  override _read(): void {
    // What comes is pushed, however much it is: clients of the simulation wait for answers.
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    const bytes = Buffer.from(chunk);
    this.carry((other) => {
      other.push(bytes);
      this.own.run(() => done());
    });
  }

  override _writev(
    chunks: { chunk: Buffer; encoding: BufferEncoding }[],
    done: (error?: Error | null) => void,
  ): void {
    this._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), 'buffer', done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.carry((other) => other.push(null));
    done();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.carry((other) => other.hangUp());
    done(error);
    // A socket says so by itself, when the system has closed what is below it.
    nextTick(() => this.emit('close', error !== null));
  }

  /** The other end is gone for good. */
  hangUp(): void {
    if (!this.destroyed) this.destroy();
  }

  /** In the order of sending. The dead send nothing. */
  private carry(arrive: (other: End) => void): void {
    const { time, random } = this.parts;
    const { other, own } = this;
    if (other === undefined || !own.isAlive) return;
    this.lastMs = Math.max(this.lastMs, time.monotonicMs() + 0.05 + random.unit() * 0.2);
    time.after(this.lastMs - time.monotonicMs(), () =>
      other.own.run(() => {
        if (!other.destroyed) arrive(other);
      }),
    );
  }
}

/** Where servers of one process listen. */
export class MemoryNet implements Net {
  private readonly parts: WireParts;
  private readonly own: Party;
  private readonly servers = new Map<string, Server>();
  private readonly ends = new Set<End>();

  constructor(parts: WireParts, own: Party) {
    this.parts = parts;
    this.own = own;
  }

  connect(): Socket {
    throw new Error('nobody connects from here');
  }

  async listen(server: Server, address: Address): Promise<void> {
    this.servers.set(renderAddress(address), server);
  }

  /** Undefined when nobody listens there. */
  accept(path: string, client: Party): Socket | undefined {
    const server = this.servers.get(renderAddress({ path }));
    if (server === undefined || !this.own.isAlive) return undefined;
    const near = new End(this.parts, client);
    const far = new End(this.parts, this.own);
    near.join(far);
    far.join(near);
    this.ends.add(near);
    near.once('close', () => this.ends.delete(near));
    this.own.run(() => server.emit('connection', far));
    return near;
  }

  /** The process is gone, and its machine tells everybody who was connected. */
  hangUp(): void {
    this.servers.clear();
    for (const near of this.ends) near.hangUp();
  }
}
