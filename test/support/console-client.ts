/** A client of consoles: what a terminal or a screen would be to a guest. */
import { until } from '#common/testing/until';

export class ConsoleClient {
  private readonly socket: WebSocket;
  private heard = '';
  /** The code that the connection ended with. */
  readonly closed: Promise<number>;

  constructor(address: string) {
    this.socket = new WebSocket(address);
    this.socket.binaryType = 'arraybuffer';
    this.socket.onmessage = ({ data }) => {
      this.heard += Buffer.from(data as ArrayBuffer).toString('latin1');
    };
    this.closed = new Promise((resolve) => {
      this.socket.onclose = ({ code }) => resolve(code);
    });
  }

  get ready(): boolean {
    return this.socket.readyState === WebSocket.OPEN;
  }

  say(what: string): void {
    this.socket.send(Buffer.from(what, 'latin1'));
  }

  /** If this was heard, returns it and forgets everything up to its end. */
  take(pattern: RegExp): string | undefined {
    const match = pattern.exec(this.heard);
    if (match !== null) this.heard = this.heard.slice(match.index + match[0].length);
    return match?.[0];
  }

  /** Waits until this was heard, and takes it. */
  async hear(pattern: RegExp): Promise<string> {
    await until(
      () => this.heard,
      (heard) => pattern.test(heard) || this.socket.readyState > WebSocket.OPEN,
    );
    const text = this.take(pattern);
    if (text === undefined)
      throw new Error(
        `The console closed before ${pattern}. It printed: ${this.heard.slice(-500)}`,
      );
    return text;
  }

  close(): void {
    this.socket.close();
  }
}
