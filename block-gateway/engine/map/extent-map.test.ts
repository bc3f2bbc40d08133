import { describe, expect, it } from 'vitest';
import { seededRandom } from '#common';
import { type ExtentLookup, ExtentMap, type OnUnmapped } from './extent-map.ts';

interface Plain {
  readonly slot: number;
  readonly offset: number;
}

const extent = (): ExtentLookup => ({ slot: -1, offset: 0, sectors: 0 });

function check(map: ExtentMap, plain: readonly (Plain | undefined)[], base: number): void {
  const at = extent();
  for (let sector = 0; sector < plain.length;) {
    map.locate(base + sector, at);
    const until = Math.min(sector + at.sectors, plain.length);
    if (at.sectors <= 0) expect.fail(`the extent at sector ${sector} is empty`);
    for (let behind = 0; sector < until; behind++, sector++) {
      const seen = at.slot < 0 ? undefined : { slot: at.slot, offset: at.offset + behind };
      const wanted = plain[sector];
      // An `expect` for each sector would take most of the time.
      if (seen?.slot !== wanted?.slot || seen?.offset !== wanted?.offset)
        expect(seen).toEqual(wanted);
    }
  }
}

/** Rebuilds the map from its checkpoint representation. */
function reloaded(map: ExtentMap, freed: OnUnmapped): ExtentMap {
  const again = new ExtentMap(freed);
  for (const [region, leaves] of map.snapshot().regions)
    for (const leaf of leaves) again.append(region, leaf.words.slice(0, leaf.count * 3));
  return again;
}

describe('the extent map', () => {
  it.each([0, 2 ** 31 - 1500])('equals an array of sectors, base %i', (base) => {
    for (let seed = 1; seed <= 4; seed++) {
      const random = seededRandom(seed);
      const plain: (Plain | undefined)[] = new Array(3000).fill(undefined);
      const live = new Map<number, number>();
      const freed: OnUnmapped = (slot, sectors) => live.set(slot, (live.get(slot) ?? 0) - sectors);
      let map = new ExtentMap(freed);
      for (let step = 0; step < 3000; step++) {
        const sectors = 1 + random.below(step % 100 === 0 ? 900 : 4);
        const start = random.below(plain.length - sectors);
        if (random.below(10) === 0) {
          map.cut(base + start, sectors);
          plain.fill(undefined, start, start + sectors);
        } else {
          const offset = random.below(60_000);
          map.put(base + start, sectors, step, offset);
          live.set(step, (live.get(step) ?? 0) + sectors);
          for (let at = 0; at < sectors; at++)
            plain[start + at] = { slot: step, offset: offset + at };
        }
        if (step % 500 !== 499) continue;
        check(map, plain, base);
        if (step % 1000 === 999) map = reloaded(map, freed);
      }
      const expected = new Map<number, number>();
      for (const piece of plain)
        if (piece !== undefined) expected.set(piece.slot, (expected.get(piece.slot) ?? 0) + 1);
      for (const [slot, sectors] of live) expect(sectors).toBe(expected.get(slot) ?? 0);
    }
  });

  it('merges sequential writes into one extent', () => {
    const map = new ExtentMap(() => {});
    for (let at = 0; at < 16_384; at += 8) map.put(1000 + at, 8, 3, at);
    expect(map.extents).toBe(1);
    expect(map.isHole(0, 1000)).toBe(true);
    expect(map.isHole(0, 1001)).toBe(false);
  });

  it('leaves a snapshot unchanged by later writes', () => {
    const map = new ExtentMap(() => {});
    for (let at = 0; at < 4000; at++) map.put(at * 8, 4, at, 0);
    const before = map.snapshot();
    const bytes = [...before.regions.values()].flat().map((leaf) => Buffer.from(leaf.bytes()));
    for (let at = 0; at < 4000; at += 3) map.put(at * 8, 8, 9, 1);
    map.cut(0, 3000);
    const after = [...before.regions.values()].flat().map((leaf) => Buffer.from(leaf.bytes()));
    expect(Buffer.concat(after).equals(Buffer.concat(bytes))).toBe(true);
    expect(before.extents).toBe(4000);
  });

  it('takes at most 16 bytes for a random 4 KiB write', () => {
    const random = seededRandom(7);
    const map = new ExtentMap(() => {});
    for (let at = 0; at < 200_000; at++) map.put(random.below(2 ** 28) * 8, 8, 1, at % 60_000);
    let bytes = 0;
    for (const leaves of map.snapshot().regions.values())
      for (const leaf of leaves) bytes += leaf.words.buffer.byteLength + 120;
    expect(bytes / map.extents).toBeLessThan(16);
  });
});
