import { zstdCompressSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { EngineFixture, smallSettings, volumeId } from '../../testing/engine-fixture.ts';
import { dataEntry, EntryList, movedEntry, zeroEntry } from '../map/entries.ts';
import { cacheBlockBytes } from '../units.ts';
import { compressBlocks, decompressBlock, findColdBlocks } from './compression.ts';

const random = seededRandom(3).bytes(cacheBlockBytes);
const text = Buffer.alloc(cacheBlockBytes, 'what stays, stays ');

/** The block in stored form, and the number of bytes passed to the compressor. */
async function packed(block: Buffer) {
  let given = 0;
  const [stored = block] = await compressBlocks([block], [true], async (bytes) => {
    given += bytes.length;
    return zstdCompressSync(bytes);
  });
  return { stored, given };
}

describe('compression of data that the cleaner moved', () => {
  it('shrinks compressible blocks and restores them', async () => {
    const { stored } = await packed(text);
    expect(stored.length).toBeLessThan(cacheBlockBytes / 8);
    expect(decompressBlock(stored, cacheBlockBytes).equals(text)).toBe(true);
    expect(() => decompressBlock(stored, cacheBlockBytes - 512)).toThrow(
      withCode('volume-data-corrupt'),
    );
  });

  it('detects an incompressible block from a sample, and stores it unchanged', async () => {
    const { stored, given } = await packed(random);
    expect(stored).toBe(random);
    expect(given).toBe(cacheBlockBytes / 16);
  });

  it('samples several offsets of a block', async () => {
    const half = Buffer.concat([
      random.subarray(0, cacheBlockBytes / 2),
      Buffer.alloc(cacheBlockBytes / 2),
    ]);
    expect((await packed(half)).stored.length).toBeLessThan(cacheBlockBytes * 0.6);
  });

  it('skips blocks that hold any guest write', () => {
    const entries = new EntryList();
    const sectors = cacheBlockBytes / 512;
    entries.add(0, sectors + 1, movedEntry(1));
    entries.add(500, 9, zeroEntry);
    entries.add(900, 1, dataEntry);
    entries.add(1000, sectors * 2 - 2, movedEntry(1));
    expect(findColdBlocks(entries, cacheBlockBytes * 3)).toEqual([true, false, true]);
  });

  it("reduces a volume's stored size without changing its content", async () => {
    const settings = {
      ...smallSettings,
      segmentBytes: 4 * cacheBlockBytes,

      reclaimDeadShare: 0.1,
    };
    const world = new EngineFixture({ settings });
    const sizeBytes = 32 * cacheBlockBytes;
    await world.addVolume(sizeBytes);
    const volume = await (await world.engine()).open(volumeId);
    const expected = Buffer.alloc(sizeBytes, text);
    await volume.write(0, expected, 0, sizeBytes);
    // Three quarters of each segment are overwritten, so the rest of it must be moved.
    for (let at = 0; at < sizeBytes; at += settings.segmentBytes) {
      await world.outcomeOf(volume.flush());
      for (let block = 0; block < 3; block++) random.copy(expected, at + block * cacheBlockBytes);
      await volume.write(at, expected, at, 3 * cacheBlockBytes);
    }
    await world.clock.advance(20_000);
    expect(volume.stats().savedBytes).toBeGreaterThan(sizeBytes / 8);
    await volume.close();
    const again = await (await new EngineFixture({ ...world, settings }).engine()).open(volumeId);
    const extent = Buffer.alloc(sizeBytes);
    await again.read(0, sizeBytes, extent, 0);
    expect(extent.equals(expected)).toBe(true);
    await again.close();
  });
});
