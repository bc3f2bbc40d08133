import { expect, it } from 'vitest';
import { seededRandom } from '../random.ts';
import { InFlightMap } from './in-flight-map.ts';

it('keeps the entries that a Map keeps, across its copies', () => {
  const random = seededRandom(1);
  const [map, model] = [new InFlightMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 10_000; step++) {
    const [key, isAdded] = [random.below(50), random.below(2) === 0];
    expect(map.get(key)).toBe(model.get(key));
    for (const each of [map, model])
      if (isAdded) each.set(key, step);
      else each.delete(key);
  }
});
