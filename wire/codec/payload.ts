/**
 * Locates the payload in a single-request message, so that it can be received into aligned memory.
 * It validates nothing: an unrecognized message is received whole and left to the decoder.
 */
import { lengthType, varintType } from './decoder.ts';
import { outsideBytesMin } from './encoder.ts';
import { frameKind } from './frames.ts';

/** Smaller payloads are copied into a message with other frames. */
export const payloadBytesMin = outsideBytesMin;

const payloadFields: Readonly<Record<number, number>> = {
  [frameKind.acceptRow]: 6,
  [frameKind.writeRow]: 6,
  [frameKind.putBlob]: 2,
  [frameKind.appendBlob]: 2,
};

interface Field {
  readonly number: number;
  readonly start: number;
}

/** The payload's offset, if it starts within `prefix` and extends to the message's end. */
export function findPayload(prefix: Buffer, messageBytes: number): number | undefined {
  const frame = lastField(prefix, 0, messageBytes, 1);
  if (frame?.number !== 1) return undefined;
  const content = lastField(prefix, frame.start, messageBytes);
  if (content === undefined) return undefined;
  const payload = lastField(prefix, content.start, messageBytes);
  if (payload === undefined || payload.number !== payloadFields[content.number]) return undefined;
  return messageBytes - payload.start >= payloadBytesMin ? payload.start : undefined;
}

function lastField(prefix: Buffer, from: number, end: number, countMax = 16): Field | undefined {
  let at = from;
  /** NaN beyond the prefix, which ends the search. */
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; scale < 2 ** 56; scale *= 128) {
      const byte = prefix[at++];
      if (byte === undefined) break;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  for (let count = 0; count < countMax; count++) {
    const tag = varint();
    const value = varint();
    if (Number.isNaN(tag + value)) return undefined;
    if (tag % 8 === varintType) continue;
    if (tag % 8 !== lengthType) return undefined;
    if (at + value === end) return { number: Math.floor(tag / 8), start: at };
    at += value;
  }
  return undefined;
}
