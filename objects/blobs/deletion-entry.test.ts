import { expect, test } from 'vitest';
import { parseEntry } from './deletion-entry.ts';

test('a line that does not say which rows to check deletes nothing', () => {
  expect(parseEntry('{"blobs":["a"],"isShared":false}', true)).toBeUndefined();
});
