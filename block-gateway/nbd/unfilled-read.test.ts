/** A device that reports a read as complete, and has left a part of the buffer as it was. */
import { expect, onTestFinished, test } from 'vitest';
import { startNbdFixture } from '../testing/nbd-fixture.ts';
import { Client, command } from '../testing/raw-nbd-client.ts';

test.each([
  { length: 4096, isAtOnce: true, gapBytes: 512 },
  { length: 2 ** 20, isAtOnce: true, gapBytes: 4096 },
  { length: 4096, isAtOnce: false, gapBytes: 512 },
  { length: 2 ** 20, isAtOnce: false, gapBytes: 512 },
])('a reply with a gap is not sent: $length bytes, at once: $isAtOnce', async (row) => {
  const { length, isAtOnce, gapBytes } = row;
  const world = await startNbdFixture(2 ** 20);
  onTestFinished(() => world.close());
  let gap = 0;
  const fill = (target: Buffer, at: number) =>
    target
      .fill('own', at, at + gap)
      .fill('own', at + Math.min(length, gap + gapBytes), at + length);
  world.volume.readNow = (_offset, _length, target, at) => isAtOnce && Boolean(fill(target, at));
  world.volume.read = async (_offset, _length, target, at) => void fill(target, at);
  const client = await Client.open(world.uri);
  onTestFinished(() => void client.socket.destroy());
  const read = () => client.call({ type: command.read, length });

  for (gap of [0, 3 * 512, length - gapBytes]) expect(await read()).toBe('refused');
  gap = length;
  expect(await read()).toEqual(Buffer.alloc(length, 'own'));
});
