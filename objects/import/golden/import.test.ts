import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { decodeObjectRow, decodeSummary, encodeObjectRow } from '../../rows/object-row.ts';
import { configOf, progressRow } from '../import-rows.ts';
import { originOf } from '../origin.ts';

const golden = JSON.parse(fs.readFileSync(`${import.meta.dirname}/import-v1.json`, 'utf8'));

test('reads the configuration and progress of an import', () => {
  expect(configOf(golden)).toMatchObject({ source: 'minio', bucket: 'photos', state: 'active' });
  const meta = Buffer.from(golden.progress);
  const progress = progressRow.decode({ meta });
  expect(progress).toMatchObject({ phase: 'copying', cursor: 'cat.jpg' });
  expect(progressRow.encode(progress).meta).toEqual(meta);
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
