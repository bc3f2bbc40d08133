import { Buffer } from 'node:buffer';
import * as fs from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { StoredRow } from '#quorum';
import { decodePart, encodePart } from '../uploads/upload-rows.ts';
import { JsonRow } from './json-row.ts';
import {
  blobsOf,
  decodeObjectRow,
  decodeSummary,
  encodeObjectRow,
  type ObjectRow,
} from './object-row.ts';

const golden = join(import.meta.dirname, 'golden');

function stored(sort: string, meta: Buffer): StoredRow {
  return { sort, version: { timeUs: 1, coordinator: 1 }, meta, bytes: 0, bodyLength: 0 };
}

const plain: ObjectRow = {
  info: {
    name: 'plain',
    kind: 'plain',
    size: 5,
    etag: '5d41402abc4b2a76b9719d911017c592',
    contentType: 'text/plain',
    modifiedUs: 1_700_000_000_123_456,
    metadata: {},
    headers: {},
    system: {},
    checksums: {},
  },
  blobs: [],
};

const samples: Readonly<Record<string, ObjectRow>> = {
  plain,
  multipart: {
    info: {
      ...plain.info,
      name: 'multipart',
      kind: 'multipart',
      size: 70_000_005,
      etag: 'd41d8cd98f00b204e9800998ecf8427e-2',
      metadata: { colour: 'röt' },
      headers: { 'content-encoding': 'gzip' },
      checksums: { crc32c: 'AAAAAA==' },
      parts: [
        { number: 1, size: 70_000_000, etag: '5d41402abc4b2a76b9719d911017c592' },
        { number: 7, size: 5, etag: '900150983cd24fb0d6963f7d28e17f72' },
      ],
      deleteAtS: 2_000_000_000,
    },
    blobs: [
      { id: '000102030405060708090a0b0c0d0e0f', length: 67_108_864 },
      { id: 'f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff', length: 2_891_136 },
      { id: '00112233445566778899aabbccddeeff', length: 5 },
    ],
    uploadId: '0060a24181e4000123456789abcdef01',
  },
  slo: {
    info: {
      ...plain.info,
      name: 'slo',
      kind: 'slo',
      system: { 'slo-size': '1099511627776', 'slo-etag': '900150983cd24fb0d6963f7d28e17f72' },
    },
    blobs: [],
  },
};

const order = '0123456789abcdef0123456789abcdef';
const olderNull = 'ffffffffffff0123456789abcdef0123';

const versions: Readonly<Record<string, ObjectRow>> = {
  version: {
    info: {
      ...plain.info,
      name: 'version',
      versionId: order,
      system: { 'storage-class': 'STANDARD_IA' },
    },
    blobs: [],
    version: {
      order,
      isNull: false,
      kind: 'object',
      legacy: true,
      nullAt: olderNull,
    },
  },
  marker: {
    info: { ...plain.info, name: 'marker', size: 0, versionId: 'null' },
    blobs: [],
    version: { order, isNull: true, kind: 'marker', legacy: true },
  },
  restored: {
    info: { ...plain.info, name: 'restored', versionId: order },
    blobs: [],
    version: { order, isNull: false, kind: 'object', restored: true, legacy: true },
  },
  owned: {
    info: { ...plain.info, name: 'owned', system: { owner: 'another-project' } },
    blobs: [],
  },
  absence: {
    info: { ...plain.info, name: 'absence', size: 0, versionId: order },
    blobs: [],
    version: { order, isNull: false, kind: 'absence', nullAt: olderNull, legacy: true },
  },
};

const coded: ObjectRow = {
  info: { ...plain.info, name: 'coded', size: 70_000_005 },
  blobs: [
    { id: '000102030405060708090a0b0c0d0e0f010804', length: 67_108_864 },
    { id: 'f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff', length: 2_891_141 },
  ],
};

const compressed: ObjectRow = {
  ...coded,
  info: { ...coded.info, name: 'compressed' },
  blobs: coded.blobs.map((blob, at) => (at === 0 ? { ...blob, storedLength: 8_000_000 } : blob)),
};

const compressedVersion: ObjectRow = {
  ...compressed,
  info: { ...compressed.info, versionId: order },
  version: { order, isNull: false, kind: 'object' },
};

const noncurrent: ObjectRow = {
  ...coded,
  info: { ...coded.info, name: 'noncurrent', versionId: 'null' },
  version: { order: olderNull, isNull: true, kind: 'object' },
};

const heads: Readonly<Record<string, ObjectRow>> = {
  noncurrent,
  head: {
    info: { ...plain.info, name: 'head', versionId: order },
    blobs: [{ id: '00112233445566778899aabbccddeeff', length: 5 }],
    version: { order, isNull: false, kind: 'object', nullAt: olderNull, hasCopy: true },
    pending: { deleted: [], replaced: encodeObjectRow(noncurrent) },
  },
  past: {
    info: { ...plain.info, name: 'past', versionId: order },
    blobs: [],
    version: { order, isNull: false, kind: 'object', restored: true },
    past: [
      [1_700_000_000_000_000, 'unknown', 1_700_000_001_000_000],
      [1_700_000_001_000_000, 'gone'],
      [1_700_000_002_000_000, 'expired', olderNull],
      [1_700_000_003_000_000, 'none'],
      [1_700_000_004_000_000, 'current', order],
    ],
  },
  rollbacks: {
    info: { ...plain.info, name: 'rollbacks', versionId: order },
    blobs: [],
    version: { order, isNull: false, kind: 'object', restored: true },
    past: [
      [1_700_000_000_000_000, 'unknown', 1_700_000_002_000_000, 1_700_000_001_000_000],
      [1_700_000_002_000_000, 'current', order, true],
    ],
  },
  emptied: {
    info: { ...plain.info, name: 'emptied', size: 0, versionId: order },
    blobs: [],
    version: { order, isNull: false, kind: 'none' },
    pending: { deleted: [olderNull] },
  },
};

describe('object rows', () => {
  const all = [
    ...Object.entries(samples).map(([name, row]) => ({ name, row, version: 1 })),
    ...Object.entries(versions).map(([name, row]) => ({ name, row, version: 2 })),
    { name: 'coded', row: coded, version: 3 },
    ...Object.entries(heads).map(([name, row]) => ({ name, row, version: 4 })),
    { name: 'compressed', row: compressed, version: 5 },
    { name: 'compressed', row: compressedVersion, version: 6 },
  ];
  for (const { name, row, version } of all) {
    test(`a ${name} object of version ${version} matches its golden file`, () => {
      const bytes = fs.readFileSync(join(golden, `object-row-v${version}-${name}.bin`));
      expect(decodeObjectRow(stored(name, bytes))).toEqual(row);
      // Versions 2 and 3 stored the source row of a copy in these bytes, which are unused.
      if (name === 'version') bytes.fill(0, 61, 73);
      expect(encodeObjectRow(row).equals(bytes)).toBe(true);
    });
  }

  test('a head refers to the blobs of its pending change as well', () => {
    const row = stored('head', encodeObjectRow(heads.head ?? plain));
    expect(blobsOf(row)).toEqual([...(heads.head?.blobs ?? []), ...coded.blobs]);
  });

  test('a noncurrent version lists under its name, with its storage class', () => {
    const bytes = encodeObjectRow(versions.version ?? plain);
    const row = stored(`version\0${order}`, bytes);
    expect(decodeObjectRow(row)).toEqual(versions.version);
    expect(decodeSummary(row)).toMatchObject({ name: 'version', storageClass: 'STANDARD_IA' });
  });

  test('an owner that is not the account shows in listings, with and without versions', () => {
    const { owned = plain, version = plain } = versions;
    const both: ObjectRow = {
      ...version,
      info: { ...version.info, system: owned.info.system },
    };
    for (const row of [owned, both])
      expect(decodeSummary(stored('x', encodeObjectRow(row))).owner).toBe('another-project');
    expect(decodeSummary(stored('x', encodeObjectRow(version))).owner).toBeUndefined();
    expect(decodeObjectRow(stored(`version\0${order}`, encodeObjectRow(both)))).toEqual(both);
  });

  test('a listing shows the total size and ETag of a static large object', () => {
    const meta = encodeObjectRow(samples.slo ?? plain);
    expect(decodeSummary(stored('slo', meta))).toEqual({
      name: 'slo',
      size: 1_099_511_627_776,
      etag: plain.info.etag,
      sloEtag: '900150983cd24fb0d6963f7d28e17f72',
      contentType: 'text/plain',
      modifiedUs: plain.info.modifiedUs,
    });
  });

  test('a damaged row fails cleanly instead of crashing or decoding wrongly', () => {
    const whole = encodeObjectRow(samples.multipart ?? plain);
    fc.assert(
      fc.property(fc.nat(whole.length - 1), fc.nat(255), fc.boolean(), (at, value, cut) => {
        const meta = Buffer.from(cut ? whole.subarray(0, at) : whole);
        if (!cut) meta[at] = value;
        try {
          decodeObjectRow(stored('x', meta));
        } catch (error) {
          expect(error).toMatchObject({ code: 'row-malformed' });
        }
      }),
      { numRuns: 500, seed: 1 },
    );
  });

  test('arbitrary metadata survives encoding and decoding', () => {
    const fields = fc.dictionary(fc.string(), fc.string());
    fc.assert(
      fc.property(fields, fields, fc.string(), (metadata, headers, contentType) => {
        const row: ObjectRow = {
          ...plain,
          info: { ...plain.info, metadata, headers, contentType: contentType.toWellFormed() },
        };
        expect(decodeObjectRow(stored('plain', encodeObjectRow(row)))).toEqual(row);
      }),
      { numRuns: 200, seed: 2 },
    );
  });
});

describe('other rows', () => {
  test('a part with a compressed blob matches its golden file', () => {
    const bytes = fs.readFileSync(join(golden, 'upload-part-v2.bin'));
    const part = decodePart(stored('00001', bytes));
    expect(part.blobs).toEqual(compressed.blobs);
    expect(encodePart(part).meta).toEqual(bytes);
    expect(encodePart({ ...part, blobs: coded.blobs }).meta[1]).toBe(1);
  });

  test('of another kind, version or shape are refused', () => {
    expect(new JsonRow('c', Buffer.from('c\u0001{"id":"x"}')).text('id')).toBe('x');
    for (const bytes of ['a\u0001{}', 'c\u0002{}', 'c\u0001{', 'c\u0001[]x', 'c'])
      expect(() => new JsonRow('c', Buffer.from(bytes))).toThrow(withCode('row-malformed'));
    expect(() => new JsonRow('c', Buffer.from('c\u0001{"id":5}')).text('id')).toThrow(
      withCode('row-malformed'),
    );
  });
});
