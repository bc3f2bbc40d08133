/** A WebSocket client for serial and VNC consoles. */
import { until } from '#common/testing/until';

export class ConsoleClient {
  private readonly socket: WebSocket;
  private received = '';
  readonly closed: Promise<number>;

  constructor(address: string) {
    this.socket = new WebSocket(address);
    this.socket.binaryType = 'arraybuffer';
    this.socket.onmessage = ({ data }) => {
      this.received += Buffer.from(data as ArrayBuffer).toString('latin1');
    };
    this.closed = new Promise((resolve) => {
      this.socket.onclose = ({ code }) => resolve(code);
    });
  }

  get ready(): boolean {
    return this.socket.readyState === WebSocket.OPEN;
  }

  write(what: string): void {
    this.socket.send(Buffer.from(what, 'latin1'));
  }

  /** Returns the match in the received text, if any, and discards the text up to its end. */
  take(pattern: RegExp): string | undefined {
    const match = pattern.exec(this.received);
    if (match !== null) this.received = this.received.slice(match.index + match[0].length);
    return match?.[0];
  }

  /** Waits for a match, and takes it. */
  async receive(pattern: RegExp): Promise<string> {
    await until(
      () => this.received,
      (received) => pattern.test(received) || this.socket.readyState > WebSocket.OPEN,
    );
    const text = this.take(pattern);
    if (text === undefined)
      throw new Error(
        `The console closed before ${pattern}. It printed: ${this.received.slice(-500)}`,
      );
    return text;
  }

  close(): void {
    this.socket.close();
  }
}
