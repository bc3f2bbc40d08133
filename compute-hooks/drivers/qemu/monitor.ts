/** A client of the QEMU Machine Protocol (QMP): ordered commands and asynchronous events. */

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type Clock, Failure, type Net, systemCodeOf } from '#common';
import { connectToGuest } from './confinement.ts';

export interface MonitorEvent {
  readonly event: string;
  readonly data: Readonly<Record<string, unknown>>;
}

interface Waiting {
  resolve(value: unknown): void;
  reject(error: Failure): void;
}

const lineBytesMax = 1024 * 1024;
const answerMs = 20_000;

export class Monitor {
  private readonly socket: Duplex;
  private readonly clock: Clock;
  private readonly waiting = new Map<number, Waiting>();
  private readonly listeners = new Set<(event: MonitorEvent) => void>();
  private text = '';
  private next = 1;
  private over = false;
  /** Resolves when the guest's process has gone or the connection was closed. */
  readonly ended: Promise<void>;

  private constructor(socket: Duplex, clock: Clock) {
    this.socket = socket;
    this.clock = clock;
    socket.setEncoding('utf8');
    socket.on('data', (chunk: string) => this.take(chunk));
    // The `close` event that follows handles the failure.
    socket.on('error', () => {});
    this.ended = new Promise((resolve) => {
      socket.on('close', () => {
        this.over = true;
        for (const one of this.waiting.values()) one.reject(exitedFailure());
        this.waiting.clear();
        resolve();
      });
    });
  }

  /** Negotiates capabilities. QEMU serves one client at a time, so the connection stays open. */
  static async connect(path: string, parts: { net: Net; clock: Clock }): Promise<Monitor> {
    return Monitor.over(await reach(path, parts.net), parts.clock);
  }

  static async over(stream: Duplex, clock: Clock): Promise<Monitor> {
    const monitor = new Monitor(stream, clock);
    await monitor.run('qmp_capabilities');
    return monitor;
  }

  get isOver(): boolean {
    return this.over;
  }

  async run(command: string, input: object = {}): Promise<unknown> {
    if (this.over) throw exitedFailure();
    const id = this.next++;
    const deadline = this.clock.after(answerMs, () => {
      this.waiting
        .get(id)
        ?.reject(
          new Failure(
            'unreachable',
            'guest-silent',
            `QEMU did not respond to ${command}. Check the load of the host, or hard reboot the server`,
          ),
        );
      this.waiting.delete(id);
    });
    try {
      return await new Promise<unknown>((resolve, reject) => {
        this.waiting.set(id, { resolve, reject });
        this.socket.write(`${JSON.stringify({ execute: command, arguments: input, id })}\n`);
      });
    } finally {
      deadline.cancel();
    }
  }

  on(listener: (event: MonitorEvent) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  close(): void {
    this.socket.destroy();
  }

  private take(chunk: string): void {
    this.text += chunk;
    const lines = this.text.split('\n');
    this.text = lines.pop() ?? '';
    if (this.text.length > lineBytesMax) this.socket.destroy();
    for (const line of lines) if (line.trim() !== '') this.receive(line);
  }

  private receive(line: string): void {
    let message: Record<string, unknown>;
    try {
      message = JSON.parse(line) as Record<string, unknown>;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      // A compromised QEMU can send anything, so a protocol violation ends the connection.
      this.socket.destroy();
      return;
    }
    if (typeof message.event === 'string') {
      const data = (message.data ?? {}) as Record<string, unknown>;
      for (const listener of this.listeners) listener({ event: message.event, data });
      return;
    }
    const waiting = this.waiting.get(Number(message.id));
    if (waiting === undefined) return;
    this.waiting.delete(Number(message.id));
    const error = message.error as { class?: string; desc?: string } | undefined;
    if (error === undefined) waiting.resolve(message.return);
    else waiting.reject(refusalOf(error));
  }
}

async function reach(path: string, net: Net): Promise<Socket> {
  try {
    return await connectToGuest(path, net);
  } catch (error) {
    throw systemCodeOf(error) === undefined ? error : exitedFailure();
  }
}

function refusalOf(error: { class?: string; desc?: string }): Failure {
  const code = error.class === 'DeviceNotFound' ? 'device-missing' : 'guest-refused';
  const kind = code === 'device-missing' ? 'missing' : 'conflict';
  return new Failure(kind, code, `QEMU: ${error.desc ?? 'refused'}`);
}

const exitedFailure = () =>
  new Failure(
    'closed',
    'guest-gone',
    "The server's QEMU process has exited. Start the server again",
  );
