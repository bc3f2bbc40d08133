import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { giveBack, isAligned, LentBuffers, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { Encoder } from '../codec/encoder.ts';
import { frameKind, writeFrame } from '../codec/frames.ts';
import { MessageReader } from './message-reader.ts';

const bytesMax = 200_000;

function readerInto(messages: Buffer[]): MessageReader {
  const take = (message: Buffer) => messages.push(message);
  return new MessageReader({ bytesMax, buffers: new LentBuffers(0), take });
}

function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(message.length);
  return Buffer.concat([length, message]);
}

/** Delivers the bytes as a socket does: into the reader's buffer, in reads of the given sizes. */
function feed(reader: MessageReader, bytes: Buffer, steps: readonly number[]): void {
  for (let at = 0, turn = 0; at < bytes.length; turn++) {
    const target = reader.nextBuffer();
    const count = Math.min(steps[turn % steps.length] ?? 1, target.length, bytes.length - at);
    bytes.copy(target, 0, at, at + count);
    reader.arrived(target, count);
    at += count;
  }
}

const sizes = fc.oneof(fc.nat(40), fc.nat(5000), fc.integer({ min: 60_000, max: bytesMax }));
const steps = fc.array(
  fc.oneof(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 70_000 })),
  {
    minLength: 1,
    maxLength: 6,
  },
);

describe('messages from a socket', () => {
  it('are the same however the bytes are split', () => {
    fc.assert(
      fc.property(
        fc.array(sizes, { maxLength: 6 }),
        steps,
        fc.boolean(),
        (lengths, cuts, direct) => {
          const sent = lengths.map((length, index) => Buffer.alloc(length, index + 1));
          const stream = Buffer.concat(sent.map(framed));
          const seen: Buffer[] = [];
          const reader = readerInto(seen);
          if (direct) feed(reader, stream, [Math.max(...cuts), 30_000]);
          else
            for (let at = 0, turn = 0; at < stream.length; turn++) {
              const end = at + Math.max(cuts[turn % cuts.length] ?? 1, 3);
              reader.push(stream.subarray(at, end));
              at = end;
            }
          // A length of 0 is a keepalive, not a message.
          expect(seen.map(({ length }) => length)).toEqual(lengths.filter((length) => length > 0));
          const expected = Buffer.concat(sent);
          expect(Buffer.concat(seen).equals(expected)).toBe(true);
        },
      ),
      { numRuns: 60 },
    );
  });

  it('above the size limit are rejected before memory is allocated', () => {
    for (const head of ['ffffffff', '00030d41']) {
      const refused = () => readerInto([]).push(Buffer.from(head, 'hex'));
      expect(refused).toThrow(withCode('bad-message'));
    }
  });

  it('that are truncated are not delivered, and none is after a stop', () => {
    const seen: Buffer[] = [];
    const reader = readerInto(seen);
    reader.push(Buffer.from('0000000501020304', 'hex'));
    expect(seen).toEqual([]);
    reader.stop();
    reader.push(Buffer.from('05', 'hex'));
    expect(seen).toEqual([]);
  });

  it('fail only as bad-message, for any input', () => {
    fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 8 }), (chunks) => {
        const reader = readerInto([]);
        try {
          for (const chunk of chunks) reader.push(Buffer.from(chunk));
        } catch (error) {
          expect(error).toMatchObject({ kind: 'invalid', code: 'bad-message' });
        }
      }),
    );
  });
});

describe('payloads', () => {
  const random = seededRandom(3);

  interface Shape {
    readonly kind: number;
    readonly leadBytes: number;
    readonly payloadBytes: number;
    readonly after: 'nothing' | 'a field' | 'a frame';
  }

  function messageOf({ kind, leadBytes, payloadBytes, after }: Shape): Buffer {
    const encoder = new Encoder();
    writeFrame(encoder, 7, 3, (to) => {
      const start = to.begin(kind);
      to.bytes(1, random.bytes(leadBytes));
      to.bytes(2, random.bytes(payloadBytes));
      to.bool(3, after === 'a field');
      to.end(start);
    });
    if (after === 'a frame') writeFrame(encoder, 8, 3, (to) => to.end(to.begin(kind)));
    return encoder.finish();
  }

  const shape: fc.Arbitrary<Shape> = fc.record({
    kind: fc.constantFrom(frameKind.putBlob, frameKind.putBlob, frameKind.blobPart),
    leadBytes: fc.oneof(fc.nat(50), fc.integer({ min: 2015, max: 2035 })),
    payloadBytes: fc.oneof(fc.integer({ min: 16_380, max: 16_390 }), fc.nat(80_000)),
    after: fc.constantFrom('nothing', 'nothing', 'a field', 'a frame'),
  });
  /** Tags, lengths, the id and the device. */
  const framingBytes = 25;

  it('at the end of a request are received unchanged into aligned memory', () => {
    fc.assert(
      fc.property(fc.array(shape, { minLength: 1, maxLength: 4 }), steps, (shapes, cuts) => {
        const sent = shapes.map(messageOf);
        const seen: Buffer[] = [];
        const apart: number[] = [];
        const take = (message: Buffer, payload: Buffer = Buffer.alloc(0)) => {
          seen.push(Buffer.concat([message, payload]));
          apart.push(isAligned(payload) ? payload.length : 0);
          giveBack(payload);
        };
        const reader = new MessageReader({ bytesMax, buffers: new LentBuffers(0), take });
        feed(reader, Buffer.concat(sent.map(framed)), [...cuts, 3000]);
        expect(seen.map((message, at) => sent[at]?.equals(message))).toEqual(sent.map(() => true));
        const isApart = ({ kind, leadBytes, payloadBytes, after }: Shape) =>
          kind === frameKind.putBlob &&
          after === 'nothing' &&
          payloadBytes >= 16_384 &&
          leadBytes + framingBytes <= 2048;
        expect(apart).toEqual(shapes.map((one) => (isApart(one) ? one.payloadBytes : 0)));
      }),
      { numRuns: 100 },
    );
  });

  it('after a damaged header lose no byte', () => {
    const whole = messageOf({
      kind: frameKind.putBlob,
      leadBytes: 4,
      payloadBytes: 20_000,
      after: 'nothing',
    });
    for (let at = 0; at < framingBytes + 4; at++)
      for (const value of [0, 0x7f, 0x80, 0xff]) {
        const damaged = Buffer.from(whole).fill(value, at, at + 1);
        const seen: Buffer[] = [];
        const take = (message: Buffer, payload: Buffer = Buffer.alloc(0)) => {
          seen.push(Buffer.concat([message, payload]));
          giveBack(payload);
        };
        new MessageReader({ bytesMax, buffers: new LentBuffers(0), take }).push(framed(damaged));
        expect(seen.map((message) => message.equals(damaged))).toEqual([true]);
      }
  });
});
