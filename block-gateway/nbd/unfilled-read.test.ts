/** A device that reports a read as complete, and has left a sector of the buffer as it was. */
import { expect, onTestFinished, test } from 'vitest';
import { startNbdFixture } from '../testing/nbd-fixture.ts';
import { Client, command } from '../testing/raw-nbd-client.ts';

const sector = 512;

test.each([
  { length: 4096, isAtOnce: true },
  { length: 2 ** 20, isAtOnce: true },
  { length: 4096, isAtOnce: false },
  { length: 2 ** 20, isAtOnce: false },
])('a reply with a gap is not sent: $length bytes, at once: $isAtOnce', async (row) => {
  const { length, isAtOnce } = row;
  const world = await startNbdFixture(2 ** 20);
  onTestFinished(() => world.close());
  let gap = 0;
  const fill = (target: Buffer, at: number) =>
    target.fill('own', at, at + gap).fill('own', at + Math.min(length, gap + sector), at + length);
  world.volume.readNow = (_offset, _length, target, at) => isAtOnce && Boolean(fill(target, at));
  world.volume.read = async (_offset, _length, target, at) => void fill(target, at);
  const client = await Client.open(world.uri);
  onTestFinished(() => void client.socket.destroy());
  const read = () => client.call({ type: command.read, length });

  for (gap of [0, 3 * sector, length - sector]) expect(await read()).toBe('refused');
  gap = length;
  expect(await read()).toEqual(Buffer.alloc(length, 'own'));
});
