import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { partial } from '#common/testing/partial';
import { assemble, manifestField } from './large-objects.ts';

/** The size of a dynamic large object whose segments have one byte each. */
async function sizeWith(segments: number): Promise<number> {
  const list = async (_: object, { marker = '0', limit }: { marker?: string; limit: number }) => {
    const done = Number(marker);
    const length = Math.min(limit, segments - done);
    const entries = Array.from({ length }, (_entry, at) => ({
      name: `${done + at + 1}`,
      size: 1,
      etag: '',
    }));
    return { entries, more: done + length < segments };
  };
  const options = { service: { containers: { open: async () => ({}), list } }, mayRead: () => {} };
  const info = { kind: 'dlo', system: { [manifestField]: 'segments/' } } as const;
  return (await assemble(partial(options), partial({ info }))).size;
}

test('a dynamic large object with too many segments is refused instead of truncated', async () => {
  expect(await sizeWith(100_000)).toBe(100_000);
  await expect(sizeWith(100_001)).rejects.toThrow(withCode('segment-changed', 'more than 100000'));
});
