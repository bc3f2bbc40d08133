/** Request builders for the device contract tests. */
import { expect } from 'vitest';
import { Failure, type FailureKind } from '#common';
import type { BlobKey, RowKey, RowWrite } from '../device-data.ts';
import type { Version } from '../versions.ts';

export const at = (timeUs: number, coordinator = 1): Version => ({ timeUs, coordinator });
export const keyOf = (sort: string, partition = 'p'): RowKey => ({
  table: 'objects',
  partition,
  sort,
  hash: 7,
});

export function writeOf(sort: string, version: Version, more: Partial<RowWrite> = {}): RowWrite {
  const empty = {
    deleted: false,
    meta: Buffer.from(`m-${sort}`),
    bytes: 10,
    body: Buffer.alloc(0),
  };
  return { key: keyOf(sort), version, ...empty, ...more };
}

export const tombstoneFields = { deleted: true, meta: Buffer.alloc(0), bytes: 0 } as const;

export function blobOf(first: string, hash = 9): BlobKey {
  return { id: first.padStart(32, '0'), hash };
}

export function patterned(length: number, seed: number): Buffer {
  const period = Buffer.alloc(Math.min(length, 65_536));
  for (let i = 0; i < period.length; i++) period[i] = (i * 31 + seed + (i >>> 8)) & 0xff;
  return Buffer.alloc(length, period);
}

export async function refuses(
  work: Promise<unknown>,
  kind: FailureKind,
  code: string,
): Promise<void> {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  expect(error).toBeInstanceOf(Failure);
  expect(error).toMatchObject({ kind, code });
}
