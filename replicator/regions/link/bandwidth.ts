/** The bandwidth limit towards one peer. Concurrent transfers share it piece by piece. */
import type { Clock } from '#common';

const pieceBytesMax = 256 * 1024;
const pieceBytesMin = 4096;
const piecesPerSecond = 50;
/** Time lost in a shorter pause, such as a late timer, is made up. Idle time earns no credit. */
const pauseMsMax = 1_000;
/** The HTTP/2, TLS and TCP headers of a write that is sent in its own packet. */
const overheadBytes = 100;

export class Bandwidth {
  /** Payload bytes written so far. */
  sentBytes = 0;
  private readonly clock: Clock;
  private readonly bytesPerSecond: () => number | undefined;
  private freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, bytesPerSecond: () => number | undefined = () => undefined) {
    this.clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  async write(bytes: Buffer, send: (piece: Buffer) => Promise<void>): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const limit = this.bytesPerSecond();
      const share = Math.ceil((limit ?? Number.POSITIVE_INFINITY) / piecesPerSecond);
      const pieceBytes = Math.min(pieceBytesMax, Math.max(pieceBytesMin, share));
      const piece = bytes.subarray(at, at + pieceBytes);
      if (limit !== undefined) await this.reserve(((piece.length + overheadBytes) / limit) * 1000);
      await send(piece);
      this.sentBytes += piece.length;
      at += piece.length;
    }
  }

  private async reserve(durationMs: number): Promise<void> {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.freeAtMs > pauseMsMax) this.freeAtMs = nowMs;
    this.freeAtMs += durationMs;
    if (this.freeAtMs > nowMs) await this.clock.sleep(this.freeAtMs - nowMs);
  }
}
