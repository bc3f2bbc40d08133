import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { noVersion } from '#wire';
import { decodeObjectRow, decodeSummary, encodeObjectRow } from '../../rows/object-row.ts';
import { currentUntilField } from '../../versions/versioning.ts';
import { configOf, progressRow } from '../import-rows.ts';
import { importedTimeUs, originOf } from '../origin.ts';

const golden = JSON.parse(fs.readFileSync(`${import.meta.dirname}/import-v1.json`, 'utf8'));

test('reads the configuration and progress of an import', () => {
  expect(configOf(golden)).toMatchObject({ source: 'minio', bucket: 'photos', state: 'active' });
  const meta = Buffer.from(golden.progress);
  const progress = progressRow.decode({ meta });
  expect(progress).toMatchObject({ phase: 'copying', cursor: 'cat.jpg' });
  expect(progressRow.encode(progress).meta).toEqual(meta);
});

test('reads the time of finish, which release 0.5 did not store', () => {
  expect(configOf(golden).finishedUs).toBeUndefined();
  expect(configOf(golden.finished).finishedUs).toBe(1_700_000_000_123_450);
});

test('reads an imported version with its foreign ID and its origin mark', () => {
  const meta = Buffer.from(golden.version, 'hex');
  const stored = {
    sort: 'cat.jpg',
    meta,
    version: { timeUs: 1, coordinator: 0 },
    bytes: 0,
    bodyLength: 0,
  };
  const row = decodeObjectRow(stored);
  expect(row.info.versionId).toBe('1700000000.12345');
  expect(decodeSummary(stored).versionId).toBe('1700000000.12345');
  expect(originOf(row.info)?.importId).toBe('0123456789ab');
  expect(encodeObjectRow(row)).toEqual(meta);
});

test('reads the time of a copy, which release 0.5 did not store', () => {
  const stored = { sort: 'cat.jpg', version: noVersion, bytes: 0, bodyLength: 0 };
  const timeOf = (hex: string) =>
    importedTimeUs(decodeObjectRow({ ...stored, meta: Buffer.from(hex, 'hex') }).info);
  expect(timeOf(golden.version)).toBeUndefined();
  expect(timeOf(golden.timedVersion)).toBe(1_800_000_000_000_001);
});

test('reads the start of a restore, a rollback in its backup, and the restored version', () => {
  const restore = JSON.parse(fs.readFileSync(`${import.meta.dirname}/restore-v1.json`, 'utf8'));
  const stored = { sort: 'cat.jpg', version: noVersion, bytes: 0, bodyLength: 0 };
  const order = '99ae8d7677fff701c191b49c5b7fdc4a';
  expect(configOf(restore).restoredUs).toBe(1_800_000_004_001_000);
  const newest = { ...stored, meta: Buffer.from(restore.newestInBackup, 'base64') };
  expect(decodeObjectRow(newest).past).toEqual([[1_800_000_002_000_000, 'current', order]]);
  const meta = Buffer.from(restore.version, 'hex');
  const row = decodeObjectRow({ ...stored, meta });
  expect(row.version).toMatchObject({ order, foreignId: order });
  expect(row.info.system[currentUntilField]).toBe('1800000004000000');
  expect(encodeObjectRow(row)).toEqual(meta);
});
