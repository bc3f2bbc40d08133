/** The rows that epochs added or extended, against their golden files. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { decodeContainer, encodeContainer } from '../rows/container-row.ts';
import { objectRef } from '../rows/tables.ts';
import { decodeShardRow, encodeShardRow, locateRow } from '../shards/shard-map.ts';
import { decodeCounter, encodeCounter } from './container-fences.ts';

function golden(name: string) {
  const meta = fs.readFileSync(join(import.meta.dirname, '../rows/golden', name));
  return { sort: 'box', version: { timeUs: 1, coordinator: 1 }, meta, bytes: 0, bodyLength: 0 };
}

test("a fence's counter row matches its golden file", () => {
  const row = golden('container-fence-v1.bin');
  expect(decodeCounter(row)).toBe(7);
  expect(encodeCounter(7).meta).toEqual(row.meta);
});

test("a row's epoch combines the container's epoch and the shard generation", () => {
  const [row, mapRow] = [
    golden('container-v1-epoch.bin'),
    golden('container-shards-v1-fenced.bin'),
  ];
  const [container, shards] = [decodeContainer('a', row), decodeShardRow(mapRow)];
  expect(container.system).toEqual({ versioning: 'enabled' });
  expect(locateRow(objectRef(container, 'k'), shards.map).epoch).toBe(0x3002);
  expect(encodeContainer(container, false).meta).toEqual(row.meta);
  expect(encodeShardRow(shards).meta).toEqual(mapRow.meta);
});
