/**
 * Messages on a stream: a length (4 bytes, big-endian), then the message in V8's serialization, or
 * a ping or its answer.
 * Members of adjacent releases exchange them, so docs/formats/member-calls.md fixes the format.
 */
import { deserialize, serialize } from 'node:v8';

const headerBytes = 4;
/** The first byte of the payload. That of V8's serialization is 255. */
const pingTags = { ping: 1, pong: 2 } as const;

export interface PingMessage {
  readonly type: keyof typeof pingTags;
  readonly bytes: Buffer;
}

export function pingFrameOf({ type, bytes }: PingMessage): Buffer {
  const frame = Buffer.allocUnsafe(headerBytes + 1 + bytes.length);
  frame.writeUInt32BE(1 + bytes.length);
  frame[headerBytes] = pingTags[type];
  frame.set(bytes, headerBytes + 1);
  return frame;
}

function messageIn(payload: Buffer): unknown {
  if (payload[0] === pingTags.ping) return { type: 'ping', bytes: payload.subarray(1) };
  if (payload[0] === pingTags.pong) return { type: 'pong', bytes: payload.subarray(1) };
  return deserialize(payload);
}

export function frameOf(message: unknown): readonly [Buffer, Buffer] {
  const payload = serialize(message);
  const header = Buffer.allocUnsafe(headerBytes);
  header.writeUInt32BE(payload.length);
  return [header, payload];
}

/** Collects chunks, and copies each byte at most once. */
export class FrameReader {
  private chunks: Buffer[] = [];
  private heldBytes = 0;
  private payloadBytes: number | undefined;

  *read(chunk: Buffer): Generator<unknown> {
    this.chunks.push(chunk);
    this.heldBytes += chunk.length;
    while (this.heldBytes >= (this.payloadBytes ?? headerBytes)) {
      const { payloadBytes } = this;
      const bytes = this.take(payloadBytes ?? headerBytes);
      this.payloadBytes = payloadBytes === undefined ? bytes.readUInt32BE() : undefined;
      if (payloadBytes !== undefined) yield messageIn(bytes);
    }
  }

  private take(count: number): Buffer {
    const [first] = this.chunks;
    const all =
      first !== undefined && this.chunks.length === 1 ? first : Buffer.concat(this.chunks);
    this.chunks = all.length === count ? [] : [all.subarray(count)];
    this.heldBytes -= count;
    return all.subarray(0, count);
  }
}
