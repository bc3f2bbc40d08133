import { expect, test } from 'vitest';
import { findPortBase } from './free-ports.ts';

test('does not choose the ports of a cloud that has yet to listen', async () => {
  const starting = await findPortBase();
  const others = await Promise.all([findPortBase(), findPortBase()]);
  expect(new Set([starting, ...others]).size).toBe(3);
});
