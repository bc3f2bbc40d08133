/** Memory for large bodies and responses, shared by project since slow clients hold it long. */
import { Readable } from 'node:stream';
import { Failure, Shares } from '#common';
import { type ApiReply, callerOf, tenantOf } from '#core/api';
import type { ReadRequest } from '../caller.ts';

const unitBytes = 2 ** 18;
const bytesMax = 256 * 2 ** 20;
const chunkBytes = 2 ** 16;

export class Buffers {
  private readonly shares = new Shares(bytesMax / unitBytes);

  /** Held until the returned function is called. Less than one unit is not counted. */
  hold(request: ReadRequest, bytes: number): () => void {
    const tenant = tenantOf(callerOf(request));
    const units = Math.floor(bytes / unitBytes);
    if (units === 0) return () => {};
    if (this.shares.tryTake(tenant, units)) return () => this.shares.release(tenant, units);
    const why = 'The project has too many large requests or unread responses. Retry later.';
    throw new Failure('busy', 'overloaded', why, { facts: { why }, worded: true });
  }

  reply(request: ReadRequest, text: string | Uint8Array, type = 'application/json'): ApiReply {
    const bytes = typeof text === 'string' ? Buffer.from(text) : text;
    const release = this.hold(request, bytes.length);
    return {
      headers: { 'Content-Type': type, 'Content-Length': String(bytes.length) },
      stream: () => Readable.from(chunksOf(bytes), { objectMode: false }),
      done: release,
    };
  }
}

function* chunksOf(bytes: Uint8Array): Iterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}
