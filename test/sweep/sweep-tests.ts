/** Declares a test for each operation of a selection. */
import { expect, test } from 'vitest';
import { casesOf } from '../../common/testing/cases.ts';
import { operations } from './operations/table.ts';
import { Snapshot } from './snapshot.ts';
import { sweep } from './sweep.ts';

const isThorough = casesOf({ usual: 0, all: 1 }) === 1;
let built: Promise<Snapshot> | undefined;
export const snapshot = () => (built ??= Snapshot.build({ isSole: true }));

/** The operations that share, replace and delete data, on a few kinds. */
const core: Readonly<Record<string, RegExp>> = {
  's3 PutObject overwrite': /plain|lender/,
  's3 CopyObject new': /plain/,
  's3 UploadPartCopy': /plain/,
  's3 CompleteMultipartUpload overwrite': /plain/,
  's3 DeleteObject newest': /versioned|borrower/,
  'operator bucket-create convert': /lender|the bucket/,
  'operator bucket-set expiry': /the bucket/,
  'volume create object': /plain/,
  'volume revert snapshot': /overobject/,
  'volume delete': /snapshotted/,
};

export function testCore(open: () => Promise<Snapshot> = snapshot): void {
  test.each(Object.entries(core))('%s keeps the rules on %s', async (name, kinds) => {
    const selects = (scene: string) => kinds.test(scene.slice(name.length));
    const { faults, runs, scenes } = await sweep(await open(), name, { selects, isThorough });
    expect(faults).toEqual([]);
    expect(runs).toBeGreaterThan(scenes);
  });
}

export function testOperations(pattern: RegExp): void {
  const names = [...operations.keys()].filter((name) => pattern.test(name));
  test.each(names)('%s keeps the rules on every kind', async (name) => {
    const tally = await sweep(await snapshot(), name, { selects: () => true, isThorough });
    expect(tally.faults).toEqual([]);
    expect(tally.hasEffect).toBe(true);
  });
}
