import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, it } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { samples } from '../testing/samples.ts';
import { Decoder } from './decoder.ts';
import { Encoder } from './encoder.ts';
import { type Frame, frameKind, readFrames, writeFrame } from './frames.ts';
import {
  readOpening,
  readRow,
  readRowWrite,
  readScan,
  readScanPage,
  readStatus,
  writeOpening,
  writeRowWrite,
  writeScan,
  writeScanPage,
} from './messages.ts';
import { acceptOutcome, readFailed, readRowReply, writeFailed, writeRowReply } from './replies.ts';

const batchType = protobuf
  .loadSync(join(import.meta.dirname, '../proto/device.proto'))
  .lookupType('pileus.storage.v1.Batch');

function framesOf(message: Buffer): Frame[] {
  const frames: Frame[] = [];
  readFrames(message, (frame) => frames.push(frame));
  return frames;
}

function encoded(write: (to: Encoder) => void): Buffer {
  const encoder = new Encoder();
  writeFrame(encoder, 12, 300, write);
  return encoder.finish();
}

/** Decodes our bytes with protobufjs, which knows only the .proto file. */
function decodedByProto(message: Buffer): unknown {
  const decoded = batchType.toObject(batchType.decode(message), { longs: Number, bytes: String });
  return decoded.frame?.[0];
}

const golden: Record<string, { hex: string; means: unknown }> = JSON.parse(
  readFileSync(join(import.meta.dirname, '../golden/frames.json'), 'utf8'),
);

it('carries the fence and the epoch of a row write', () => {
  const key = { table: 't', partition: 'p', sort: 's', hash: 1, fence: { scope: 'f', epoch: 2 } };
  const version = { timeUs: 3, coordinator: 4, epoch: 4_096 };
  const empty = Buffer.alloc(0);
  const write = { key, version, deleted: true, meta: empty, bytes: 0, body: empty };
  const message = encoded((to) => writeRowWrite(to, frameKind.acceptRow, write));
  expect(message.toString('hex')).toBe(
    '0acb808000080c10ac0252c18080000aa48080000a81808000741281808000701a818080007325010000002a888080000a81808000661002129180800009030000000000000015040000001880201801',
  );
  expect(decodedByProto(message)).toMatchObject({
    acceptRow: { key: { fence: { scope: 'f' } }, version: { epoch: 4_096 } },
  });
});

it("carries the refilling flag in an accept's reply", () => {
  const replyOf = (refilling?: true) => {
    const reply = { outcome: 'ok', previous: undefined, ...(refilling ? { refilling } : {}) };
    const message = encoded((to) => writeRowReply(to, frameKind.accepted, undefined, reply));
    expect(decodedByProto(message)).toMatchObject({ accepted: refilling ? { refilling } : {} });
    const [frame] = framesOf(message);
    expect(frame && acceptOutcome(readRowReply(frame.content))).toEqual(reply);
  };
  replyOf();
  replyOf(true);
});

it('carries `frees` with rows and blobs, and `heldSinceUs` with rows', () => {
  const write = {
    key: { table: 'objects', partition: 'p', sort: 's', hash: 1 },
    version: { timeUs: 1, coordinator: 1 },
    deleted: false,
    meta: Buffer.from('m'),
    bytes: 0,
    body: Buffer.alloc(0),
    frees: true,
    heldSinceUs: 1_800_000_000_000_000,
  };
  const row = encoded((to) => writeRowWrite(to, frameKind.acceptRow, write));
  expect(decodedByProto(row)).toMatchObject({
    acceptRow: { frees: true, heldSinceUs: write.heldSinceUs },
  });
  expect(framesOf(row).map(({ content }) => readRowWrite(content))).toEqual([write]);
  const options = { frees: true, isJournal: true };
  const opening = { key: { id: 'a'.repeat(32), hash: 1 }, options };
  const blob = encoded((to) => writeOpening(to, frameKind.openBlob, opening));
  expect(decodedByProto(blob)).toMatchObject({ openBlob: options });
  expect(framesOf(blob).map(({ content }) => readOpening(content))).toEqual([opening]);
});

it('carries a sparse scan, and what it omitted', () => {
  const sparse = { prefix: 'a', delimiter: '/', tombstonesMax: 2 ** 32 - 1 };
  const scan = { table: 'objects', partition: 'p', hash: 1, limit: 16, sparse };
  const request = encoded((to) => writeScan(to, frameKind.scanRows, scan));
  expect(request.toString('hex')).toBe(
    '0aba808000080c10ac0272b08080000a878080006f626a656374731281808000701d01000000401052928080000a818080006112818080002f18ffffffff0f',
  );
  expect(decodedByProto(request)).toMatchObject({ scanRows: { sparse } });
  const omitted = { rows: 2, bytes: 0, digest: '0123456789abcdef' };
  const page = { rows: [], more: false, aggregate: { rows: 0, bytes: 0, digest: '' }, omitted };
  const reply = encoded((to) => writeScanPage(to, frameKind.scanned, page));
  expect(decodedByProto(reply)).toMatchObject({ scanned: { omitted: { rows: 2 } } });
  expect(framesOf(reply).map(({ content }) => readScanPage(content))).toEqual([page]);
});

describe('every frame', () => {
  it.each(samples)('$name matches its golden bytes and the .proto file', ({ name, write }) => {
    const message = encoded(write);
    expect(message.toString('hex')).toBe(golden[name]?.hex);
    const content = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    expect(decodedByProto(message)).toEqual(golden[name]?.means);
    const field = batchType.root.lookupType('pileus.storage.v1.Frame').fields;
    const declared = Object.values(field).find(({ id }) => id === frameKind[name])?.name;
    expect([content, name]).toContain(
      declared?.replace(/[A-Z]/g, (l) => `_${l.toLowerCase()}`) ?? '',
    );
  });

  it('is decoded from the output of another encoder', () => {
    // protobufjs writes minimal length prefixes. Both forms are valid.
    for (const { write, name } of samples) {
      const ours = encoded(write);
      const theirs = Buffer.from(batchType.encode(batchType.decode(ours)).finish());
      const [frame] = framesOf(theirs);
      expect(frame).toMatchObject({ id: 12, device: 300, kind: frameKind[name] });
      expect(theirs.length).toBeLessThan(ours.length);
    }
  });
});

const version = fc.record({
  timeUs: fc.maxSafeNat(),
  coordinator: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
});
const bytes = fc.uint8Array({ maxLength: 300 }).map((raw) => Buffer.from(raw));
const text = fc.string({ unit: 'grapheme', maxLength: 60 });
const rowWrite = fc.record({
  key: fc.record({
    table: text,
    partition: text,
    sort: text,
    hash: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  }),
  version,
  deleted: fc.boolean(),
  meta: bytes,
  bytes: fc.maxSafeNat(),
  body: bytes,
});

describe('codecs', () => {
  it('round-trip many frames in one message', () => {
    fc.assert(
      fc.property(fc.array(rowWrite, { maxLength: 20 }), (writes) => {
        const encoder = new Encoder(16);
        writes.forEach((write, index) => {
          writeFrame(encoder, index + 1, 3, (to) => writeRowWrite(to, frameKind.acceptRow, write));
        });
        const frames = framesOf(encoder.finish());
        expect(frames.map(({ content }) => readRowWrite(content))).toEqual(writes);
        expect(frames.map(({ id }) => id)).toEqual(writes.map((_, index) => index + 1));
      }),
    );
  });

  it.each([{}, { isReclaiming: true }])('keep the facts %o of a full device', (facts) => {
    const encoder = new Encoder();
    const full = new Failure('busy', 'device-full', 'Full', { facts });
    writeFrame(encoder, 1, 3, (to) => writeFailed(to, full));
    const read = framesOf(encoder.finish()).map(({ content }) => readFailed(content).facts);
    expect(read).toEqual([facts]);
  });

  it('throw only bad-message failures, for any input', () => {
    const readers = [readRowWrite, readRow, readScan, readScanPage, readStatus];
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), fc.nat(4), (raw, which) => {
        try {
          readers[which]?.(new Decoder(Buffer.from(raw)));
        } catch (error) {
          expect(error).toMatchObject({ kind: 'invalid', code: 'bad-message' });
        }
      }),
      { numRuns: 2000 },
    );
  });

  it('leave no trace of a frame that could not be encoded', () => {
    const encoder = new Encoder();
    writeFrame(encoder, 1, 3, (to) => to.end(to.begin(frameKind.done)));
    const before = encoder.length;
    for (const bad of [-1, 1.5, 2 ** 53, Number.NaN])
      expect(() => writeFrame(encoder, 2, 3, (to) => to.uint(2, bad))).toThrow(
        withCode('bad-request'),
      );
    expect(() => writeFrame(encoder, 2, 3, (to) => to.string(1, '\ud800'))).toThrow(
      withCode('bad-request'),
    );
    expect(encoder.length).toBe(before);
    expect(framesOf(encoder.finish())).toHaveLength(1);
  });

  it('do not copy large payloads, and produce the same bytes', () => {
    const large = Buffer.alloc(70_000, 3);
    const encoder = new Encoder(16, 4);
    const blob = (to: Encoder) => {
      const start = to.begin(frameKind.putBlob);
      to.chunks(2, [large, Buffer.from('small'), large], 2 * large.length + 5);
      to.end(start);
    };
    writeFrame(encoder, 1, 3, blob);
    const before = encoder.length;
    const failing = (to: Encoder) => {
      blob(to);
      to.uint(3, -1);
    };
    expect(() => writeFrame(encoder, 2, 3, failing)).toThrow(withCode('bad-request'));
    expect(encoder.length).toBe(before);
    writeFrame(encoder, 3, 3, (to) => to.end(to.begin(frameKind.done)));
    const pieces = encoder.pieces();
    expect(pieces.filter((piece) => piece === large)).toHaveLength(2);
    const frames = framesOf(encoder.finish().subarray(4));
    expect(frames.map(({ id }) => id)).toEqual([1, 3]);
    expect(frames[0]?.content.length).toBeGreaterThan(2 * large.length);
  });
});
