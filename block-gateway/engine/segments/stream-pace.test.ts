import { expect, test } from 'vitest';
import {
  advanceUntilSettled,
  EngineFixture,
  smallSettings,
  volumeId,
} from '../../testing/engine-fixture.ts';
import { uploadWindow } from '../context.ts';
import { streamPatienceMs } from './stream-pace.ts';

const segments = 20;
const { segmentBytes } = smallSettings;
const pieceBytes = segmentBytes / 4;
const inOrder = Array.from({ length: 4 * segments }, (_, piece) => piece);

async function start(uploadMs: number, pieces: readonly number[], segmentBuffersKept = 0) {
  const limits = { segmentBuffersMax: 64, segmentBuffersKept, volumeSegmentsMax: 64 };
  const world = new EngineFixture({ settings: { ...smallSettings, ...limits } });
  await world.addVolume(segments * segmentBytes);
  const engine = await world.engine();
  const volume = await engine.open(volumeId);
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') await world.clock.sleep(uploadMs);
  };
  const write = async () => {
    for (const piece of pieces)
      await volume.write(piece * pieceBytes, Buffer.alloc(pieceBytes, piece), 0, pieceBytes);
  };
  return { clock: world.clock, volume, buffers: engine.context.buffers, write, writing: write() };
}

test('a stream reuses the buffers of its uploads', async () => {
  const { clock, volume, buffers, writing } = await start(20, inOrder);
  await advanceUntilSettled(clock, writing);
  expect(buffers.allocated).toBe(uploadWindow);
  const seen = Buffer.alloc(segments * segmentBytes);
  await advanceUntilSettled(clock, volume.read(0, seen.length, seen, 0));
  const written = Buffer.concat(inOrder.map((piece) => Buffer.alloc(pieceBytes, piece)));
  expect(seen.equals(written)).toBe(true);
});

test('after a rest, a stream fills the retained buffers only for a guest that reads', async () => {
  const { clock, volume, buffers, write, writing } = await start(20, inOrder, 10);
  const rest = async () => {
    await advanceUntilSettled(clock, volume.flush());
    await clock.advance(2 * smallSettings.segmentBuffersIdleMs);
    buffers.shrink();
    expect(buffers.allocated).toBe(0);
  };
  await advanceUntilSettled(clock, writing);
  expect(buffers.allocated).toBe(10);
  await rest();
  await advanceUntilSettled(clock, write());
  expect(buffers.allocated).toBeLessThanOrEqual(uploadWindow + 1);
  await rest();
  volume.readNow(0, 512, Buffer.alloc(512), 0);
  await advanceUntilSettled(clock, write());
  expect(buffers.allocated).toBe(10);
});

test('a stream gets new buffers while its uploads stall', async () => {
  const { clock, buffers, writing } = await start(60_000, inOrder);
  await clock.advance(streamPatienceMs - 1);
  expect(buffers.allocated).toBe(uploadWindow);
  await clock.advance(1);
  await writing;
  expect(buffers.allocated).toBe(segments);
});

test('scattered writes do not wait for uploads', async () => {
  const { buffers, writing } = await start(60_000, inOrder.toReversed());
  await writing;
  expect(buffers.allocated).toBe(segments);
});
