/** Golden files: current formats must encode identically, and old ones must still decode. */

import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { headerCrc } from '../engine/encoding.ts';
import { closedHead, decodeHead, encodeHead } from '../engine/head/head.ts';
import { decodeSharedRecord, peekSharedRecord } from '../engine/head/shared-record.ts';
import { decodeLog } from '../engine/log/log-format.ts';
import { decodeCheckpointPart } from '../engine/map/checkpoint-format.ts';
import { ExtentMap } from '../engine/map/extent-map.ts';
import { decodeExpiry, encodeExpiry } from '../engine/points/expiry-rows.ts';
import { decodePin, encodePin } from '../engine/points/pin-rows.ts';
import { decodeBootSet, encodeBootSet } from '../engine/reading/boot-set.ts';
import type { SegmentCipher } from '../engine/segment-cipher.ts';
import { segmentBlobId } from '../engine/segments/blob-names.ts';
import { segmentBufferFrom } from '../engine/segments/segment-buffer.ts';
import {
  decodeBlock,
  decodeSegmentHeader,
  encodeBlocksInPlace,
  locateBlock,
} from '../engine/segments/segment-format.ts';
import { CacheIds, SegmentTable } from '../engine/segments/segments.ts';
import {
  decodeBackupObject,
  encodeBackupObject,
} from '../volumes/backups/version-1/chain-format.ts';
import { decodeContents, encodeContents } from '../volumes/contents/content-row.ts';
import * as samples from './samples.ts';

const golden = (name: string) => readFileSync(new URL(`./${name}`, import.meta.url));

const segmentId = { number: 9, epoch: 3 };

function segmentData(bytes: Buffer, cipher?: SegmentCipher): Buffer {
  const header = decodeSegmentHeader(bytes, samples.volumeId);
  const lines = [0, 1].map((line) => {
    const place = locateBlock(header, line);
    return decodeBlock(bytes.subarray(place.offset), place, { ...segmentId, cipher }, line);
  });
  return Buffer.concat(lines);
}

function loaded(bytes: Buffer, part = 0) {
  const segments = new SegmentTable(new CacheIds());
  const map = new ExtentMap(() => {});
  const { volumeId, identity, head } = samples;
  const into = { segments, map, sizeBytes: head.sizeBytes * 4, volumeId };
  decodeCheckpointPart(bytes, identity, part, into);
  return into;
}

describe('stored formats', () => {
  it('a segment', () => {
    const bytes = golden('volume-segment-4.bin');
    expect(samples.segment().equals(bytes)).toBe(true);
    const header = decodeSegmentHeader(bytes, samples.volumeId);
    expect(header).toMatchObject({ ...segmentId, dataBytes: 70_144, headerBytes: 4096 });
    expect(header.previous).toEqual({ entries: 7, dataBytes: 4096 });
    expect(header.together).toBe(3);
    expect(segmentData(bytes).equals(samples.data)).toBe(true);
    for (let at = 0; at < bytes.length; at += 97) {
      const bad = Buffer.from(bytes);
      bad[at] = (bad[at] ?? 0) ^ 4;
      expect(() => segmentData(bad), `byte ${at}`).toThrow(withCode('volume-data-corrupt'));
    }
  });

  it('a segment that is encoded in its buffer', () => {
    const stored = encodeBlocksInPlace(segmentBufferFrom(samples.data), samples.data.length, 9);
    expect(stored.equals(golden('volume-segment-4.bin').subarray(4096))).toBe(true);
  });

  // zstd's output may change between its releases, so compressed segments are only decoded.
  it.each(['packed', 'packed-sealed'])('a segment of version 4 with blocks that are %s', (how) => {
    const bytes = golden(`volume-segment-4-${how}.bin`);
    const cipher = how === 'packed' ? undefined : samples.cipher;
    expect(bytes.length).toBeLessThan(12_000);
    expect(segmentData(bytes, cipher).equals(samples.packedData)).toBe(true);
    expect(segmentData(samples.packedSegment(cipher), cipher).equals(samples.packedData)).toBe(
      true,
    );
    for (let at = 0; at < bytes.length; at += 97) {
      const bad = Buffer.from(bytes);
      bad[at] = (bad[at] ?? 0) ^ 4;
      expect(() => segmentData(bad, cipher), `byte ${at}`).toThrow(withCode('volume-data-corrupt'));
    }
  });

  it('an encrypted segment', () => {
    const bytes = golden('volume-segment-4-sealed.bin');
    expect(samples.segment(samples.cipher).equals(bytes)).toBe(true);
    expect(segmentData(bytes, samples.cipher).equals(samples.data)).toBe(true);
    expect(segmentData(bytes).includes(samples.data.subarray(0, 16))).toBe(false);
  });

  it.each([3, 4])('a write log of version %i', (version) => {
    const bytes = golden(`volume-log-${version}.bin`);
    if (version === 4) expect(samples.journal().equals(bytes)).toBe(true);
    const logged = decodeLog(bytes);
    expect(logged?.entries.count).toBe(5);
    expect(logged?.data.equals(samples.data)).toBe(true);
    expect(logged?.together).toBe(3);
    expect(decodeLog(bytes.subarray(0, bytes.length - 1))?.entries.count).toBe(1);
    expect(decodeLog(bytes.subarray(0, 4096))).toBeUndefined();
  });

  it.each([1, 2])('a segment in shared memory, version %i', (version) => {
    const bytes = Buffer.from(gunzipSync(golden(`volume-memory-${version}.bin.gz`)));
    if (version === 2) expect(samples.memory().equals(bytes)).toBe(true);
    const left = decodeSharedRecord(bytes);
    expect(left?.label).toEqual(peekSharedRecord(bytes.subarray(0, 4096)));
    expect(left?.label).toMatchObject({ number: 9, epoch: 3 });
    expect(left?.previous).toEqual({ entries: 7, dataBytes: 4096 });
    expect(left?.entries.count).toBe(5);
    expect(left?.data.equals(samples.data)).toBe(true);
    expect(() => decodeSharedRecord(bytes.subarray(0, bytes.length - 512))).toThrow(
      withCode('volume-data-corrupt'),
    );
    // The process died before it marked the record as valid.
    bytes.writeUInt32LE(0, 60);
    expect(decodeSharedRecord(bytes)).toBeUndefined();
  });

  it('a checkpoint', () => {
    const bytes = golden('volume-checkpoint-3.bin');
    expect(samples.checkpoint().equals(bytes)).toBe(true);
    const { map, segments } = loaded(bytes);
    const found = { slot: -1, offset: 0, sectors: 0 };
    map.locate(2 ** 33 + 8, found);
    expect(found).toEqual({ slot: 1, offset: 17, sectors: 120 });
    expect(segments.get(0)).toMatchObject({ number: 4, epoch: 2, liveSectors: 9 });
    expect(() => loaded(bytes, 1)).toThrow(withCode('volume-data-corrupt'));
    expect(segments.get(1).owner).toBe(samples.otherId);
    expect(segments.get(2)).toMatchObject({ death: 6, liveSectors: 0, number: 5 });
    expect(segments.get(2)).toMatchObject({ packed: true, dataBytes: 131_072 });
    expect(segments.get(3)).toMatchObject({ raw: true, headerBytes: 512, owner: samples.volumeId });
  });

  it('a head row with durability local', () => {
    expect(decodeHead(golden('volume-head-2-local.bin'))).toEqual(samples.localHead);
  });

  it('a head row of version 3', () => {
    const [bytes, head] = [golden('volume-head-3.bin'), samples.journalHead];
    expect(encodeHead(head).equals(bytes)).toBe(true);
    expect(decodeHead(bytes)).toEqual(head);
    expect(JSON.parse(String(encodeHead(closedHead(head)))).version).toBe(2);
  });

  it('a head row of version 2', () => {
    const bytes = golden('volume-head-2.bin');
    expect(samples.headRow().equals(bytes)).toBe(true);
    expect(decodeHead(bytes)).toEqual(samples.head);
    const text = bytes.toString('utf8');
    for (const wrong of [
      text.replace('"first":11', '"first":9'),
      text.replace('"epoch":5', '"epoch":-5'),
      text.replace('"ready"', '"odd"'),
      '[]',
      'x',
    ])
      expect(() => decodeHead(Buffer.from(wrong))).toThrow(withCode('volume-head-corrupt'));
  });

  it.each([
    ['segment', 4, [3, 5], segmentData],
    ['checkpoint', 3, [2, 4], loaded],
    ['log', 3, [2, 5], decodeLog],
  ])('a %s of a version that no release wrote is refused', (what, written, others, decode) => {
    for (const version of others) {
      const bytes = golden(`volume-${what}-${written}.bin`);
      bytes.writeUInt16LE(version, 4);
      // A batch with a wrong checksum only ends the log.
      if (what === 'log') bytes.writeUInt32LE(headerCrc(bytes.subarray(0, 4096), 88), 88);
      const refusal = withCode('volume-data-corrupt', `${what} has format version ${version}`);
      expect(() => decode(bytes)).toThrow(refusal);
    }
  });

  it.each([1, 5])('a head of version %i, which no release wrote, is refused', (version) => {
    const text = String(golden('volume-head-2.bin')).replace('"version":2', `"version":${version}`);
    const refusal = withCode('volume-head-corrupt', `head has format version ${version}`);
    expect(() => decodeHead(Buffer.from(text))).toThrow(refusal);
  });

  it('a head and a pin whose segments a worker wrote', () => {
    const [head, pin] = [golden('volume-head-4.bin'), golden('volume-pin-2.bin')];
    expect(encodeHead(samples.slicedHead).equals(head)).toBe(true);
    expect(decodeHead(head)).toEqual(samples.slicedHead);
    expect(encodePin(samples.slicedPin).equals(pin)).toBe(true);
    expect(decodePin(pin)).toEqual(samples.slicedPin);
    const segment = { volume: samples.volumeId, ...segmentId };
    expect(segmentBlobId({ ...segment, slice: 6 })).toBe(
      `${segmentBlobId(segment).slice(0, 24)}511ced06`,
    );
    const { tail } = samples.slicedPin;
    for (const past of [{ history: [{ atUs: 1, tail }] }, { abandoned: [{ tail }] }])
      expect(JSON.parse(String(encodeHead({ ...samples.head, ...past }))).version).toBe(4);
  });

  it('a boot set', () => {
    const bytes = golden('volume-boot-1.bin');
    const lines = [0, 1, 2, 900, 16, 17];
    expect(encodeBootSet(lines).equals(bytes)).toBe(true);
    expect(decodeBootSet(bytes, 100)).toEqual(lines);
    expect(decodeBootSet(bytes, 4)).toEqual([0, 1, 2, 900]);
    for (const wrong of ['"lines":"0 -1"', '"lines":"x"', '"lines":"1 1.5"', '"line":""'])
      expect(() =>
        decodeBootSet(Buffer.from(String(bytes).replace(/"lines":"[^"]*"/, wrong)), 9),
      ).toThrow(withCode('volume-head-corrupt'));
  });

  it('a head that names its use of a pin', () => {
    const bytes = golden('volume-head-2-user.bin');
    expect(decodeHead(bytes)).toEqual(samples.cloneHead);
    expect(encodeHead(samples.cloneHead).equals(bytes)).toBe(true);
  });

  it('a head that names its last revert', () => {
    const bytes = golden('volume-head-2-revert.bin');
    const reverted = { ...samples.head, revertedBy: 'operation-1' };
    expect(decodeHead(bytes)).toEqual(reverted);
    expect(encodeHead(reverted).equals(bytes)).toBe(true);
  });

  it('a head that names earlier reverts', () => {
    const bytes = golden('volume-head-2-reverts.bin');
    const reverted = { ...samples.head, revertedBy: 'c', revertedEarlierBy: ['b', 'a'] };
    expect(decodeHead(bytes)).toEqual(reverted);
    expect(encodeHead(reverted).equals(bytes)).toBe(true);
  });

  it('a head whose retention began later', () => {
    const bytes = golden('volume-head-2-kept.bin');
    const kept = { ...samples.head, keptSinceUs: 1_700_000_000_250_000 };
    expect(decodeHead(bytes)).toEqual(kept);
    expect(encodeHead(kept).equals(bytes)).toBe(true);
  });

  it('a head with the space of its last close', () => {
    const bytes = golden('volume-head-2-space.bin');
    const measured = { ...samples.head, space: { epoch: 4, liveBytes: 8192, pinnedBytes: 4096 } };
    expect(decodeHead(bytes)).toEqual(measured);
    expect(encodeHead(measured).equals(bytes)).toBe(true);
  });

  it("a head with the cleaner's fields", () => {
    const bytes = golden('volume-head-2-cleaning.bin');
    const head = {
      ...samples.head,
      space: { epoch: 4, liveBytes: 8192, pinnedBytes: 4096, storedBytes: 20_480 },
      sharedCopies: { border: 9, bytes: 4096 },
      awaitedEpoch: 3,
    };
    expect(decodeHead(bytes)).toEqual(head);
    expect(encodeHead(head).equals(bytes)).toBe(true);
  });

  it('the head of a replacement, and the content row of its volume', () => {
    const { contents } = samples;
    const replacement = { ...samples.head, contentOf: contents.previous };
    expect(decodeHead(golden('volume-head-2-content.bin'))).toEqual(replacement);
    expect(encodeHead(replacement).equals(golden('volume-head-2-content.bin'))).toBe(true);
    expect(decodeContents(golden('volume-content-1.bin'))).toEqual(contents);
    expect(encodeContents(contents).equals(golden('volume-content-1.bin'))).toBe(true);
  });

  it('a pin', () => {
    const bytes = golden('volume-pin-1.bin');
    expect(encodePin(samples.pin).equals(bytes)).toBe(true);
    expect(decodePin(bytes)).toEqual(samples.pin);
    const text = bytes.toString('utf8');
    for (const wrong of [text.replace('"live"', '"odd"'), text.replace('pin"', 'pen"')])
      expect(() => decodePin(Buffer.from(wrong))).toThrow(withCode('volume-head-corrupt'));
  });

  it('a pin that expires, its row in the expiry list, and the head of a deleted parent', () => {
    const expiresUs = 1_700_000_086_400_000;
    const pin = { ...samples.pin, expiresUs };
    expect(decodePin(golden('volume-pin-1-expiring.bin'))).toEqual(pin);
    expect(encodePin(pin).equals(golden('volume-pin-1-expiring.bin'))).toBe(true);
    expect(decodeExpiry(golden('volume-expiry-1.bin'))).toBe(expiresUs);
    expect(encodeExpiry(expiresUs).equals(golden('volume-expiry-1.bin'))).toBe(true);
    const head = { ...samples.head, state: 'gone', keptBytes: 8192 } as const;
    expect(decodeHead(golden('volume-head-2-gone.bin'))).toEqual(head);
    expect(encodeHead(head).equals(golden('volume-head-2-gone.bin'))).toBe(true);
  });

  it('the draft of a pin', () => {
    const bytes = golden('volume-pin-1-draft.bin');
    const draft = { ...samples.pin, isDraft: true };
    expect(encodePin(draft).equals(bytes)).toBe(true);
    expect(decodePin(bytes)).toEqual(draft);
  });

  it('an object of a backup', () => {
    const bytes = golden('volume-backup-1.bin');
    const encoded = Buffer.concat(encodeBackupObject(samples.backup()));
    expect(encoded.equals(bytes)).toBe(true);
    const { volumeId: volume } = samples;
    const read = decodeBackupObject(bytes, { volume, number: 3 });
    expect(read.data.equals(samples.data)).toBe(true);
    expect(read.entries.count).toBe(5);
    expect(() => decodeBackupObject(bytes, { volume, number: 4 })).toThrow(
      withCode('volume-data-corrupt'),
    );
    for (let at = 0; at < bytes.length; at += 97) {
      const bad = Buffer.from(bytes);
      bad[at] = (bad[at] ?? 0) ^ 4;
      expect(() => decodeBackupObject(bad, { volume, number: 3 }), `byte ${at}`).toThrow(
        withCode('volume-data-corrupt'),
      );
    }
  });
});
