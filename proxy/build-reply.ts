/** Runs a handler that only reads, so that its reply stays within the memory budget. */
import { Buffer } from 'node:buffer';
import { buildAnswer } from '#common';
import type { Reply } from './exchange.ts';

/** `workBytes` is what the handler may need before its reply is complete. */
export function buildReply<R extends Reply>(workBytes: number, handle: () => Promise<R>) {
  return buildAnswer(handle, { workBytes, bytesOf: ({ body }) => heldBytesOf(body) });
}

/** A text is held both as a string and encoded. A stream reserves its own memory. */
export function heldBytesOf(body: Reply['body']): number {
  if (typeof body === 'string') return 3 * body.length;
  return Buffer.isBuffer(body) ? body.buffer.byteLength : 0;
}
