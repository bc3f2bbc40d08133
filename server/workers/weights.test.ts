import { expect, test } from 'vitest';
import { nextWeights } from './weights.ts';

test('a worker with other work gets fewer connections, until all are about as busy', () => {
  let weights = [1, 1, 1, 1];
  const utilizations = () => {
    const total = weights.reduce((a, b) => a + b);
    return weights.map((weight, worker) => (2 * weight) / total + (worker === 0 ? 0.45 : 0));
  };
  for (let step = 0; step < 8; step++) weights = nextWeights(weights, utilizations());
  expect(Math.max(...utilizations()) / Math.min(...utilizations())).toBeLessThan(1.15);
  expect(nextWeights(weights, utilizations())).toEqual(weights);
});
