/**
 * One end of a way between two threads. Waking the other thread is what costs, so everything that is said in one turn of the event loop is one message.
 * Memory named with it goes along without being copied.
 */
import type { MessagePort } from 'node:worker_threads';

export class Turns<Said, Heard> {
  private readonly port: MessagePort;
  private said: Said[] = [];
  private memory: ArrayBuffer[] = [];
  private leaving: (() => void)[] = [];
  private isClosed = false;

  constructor(port: MessagePort, hear: (heard: Heard) => void) {
    this.port = port;
    port.on('message', (all: readonly Heard[]) => {
      for (const heard of all) hear(heard);
    });
  }

  /** `leaving` is called when this turn ends, while the memory is still here. */
  say(what: Said, memory?: ArrayBuffer, leaving?: () => void): void {
    if (this.said.length === 0) setImmediate(this.turn);
    this.said.push(what);
    if (memory !== undefined) this.memory.push(memory);
    if (leaving !== undefined) this.leaving.push(leaving);
  }

  /** The other thread is gone: what is said from here on is said to nobody. */
  close(): void {
    this.isClosed = true;
  }

  private readonly turn = (): void => {
    const { said, memory, leaving } = this;
    this.said = [];
    this.memory = [];
    this.leaving = [];
    for (const settle of leaving) settle();
    if (!this.isClosed) this.port.postMessage(said, memory);
  };
}
