import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { readLine } from './read-line.ts';

test('a line that has arrived in several pieces is read, and the rest stays', async () => {
  const socket = new PassThrough();
  for (const piece of ['a', 'b', 'c\nd', 'e']) socket.write(piece);
  expect(await new Promise((resolve) => readLine(socket, resolve))).toBe('abc');
  expect(await text(socket.end())).toBe('de');
});
