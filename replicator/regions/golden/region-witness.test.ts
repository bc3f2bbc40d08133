import * as fs from 'node:fs';
import { Value } from 'typebox/value';
import { expect, test } from 'vitest';
import { hear, pairOf, testimonyOf, WitnessRecord } from '../rollback/witness-record.ts';

test('a witness record of version 1 continues its refill, and notices another rollback', () => {
  const file = new URL('region-witness-1.json', import.meta.url);
  const record: unknown = JSON.parse(fs.readFileSync(file, 'utf8'));
  Value.Assert(WitnessRecord, record);
  const key = 'paris-id oslo-id';
  const head = { run: '9f3a6c0d41e8b257', count: 1073742130 };
  const { epoch } = record;
  expect(testimonyOf(record, key)).toEqual({
    pair: key,
    epoch,
    isRefilling: true,
    head,
    seen: [{ run: 'c47e19a05d2b83f6', count: 305 }],
    refilled: '',
  });

  const fromOslo = { pair: 'oslo-id paris-id', epoch: '', isRefilling: false, refilled: epoch };
  const hearing = { key, keys: [key], nowUs: 0, newEpoch: 'next' };
  expect(pairOf(hear(record, { ...fromOslo, seen: [head] }, hearing), key).stage).toBe(
    'forwarding',
  );
  const later = { ...head, count: head.count + 1 };
  expect(hear(record, { ...fromOslo, seen: [later] }, hearing).epoch).toBe('next');
});
