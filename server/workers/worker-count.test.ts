import { expect, test } from 'vitest';
import { settingsOf } from '../settings.ts';
import { workerCount } from './worker-count.ts';

test.each([
  [1, {}, { cores: 1 }],
  [1, {}, { cores: 2 }],
  [1, {}, { cores: 3 }],
  [3, {}, { cores: 4 }],
  [7, {}, { cores: 8 }],
  [28, {}, { cores: 32 }],
  [32, {}, { cores: 128 }],
  [8, {}, { cores: 32, devices: 1 }],
  [3, {}, { cores: 32, hasHardDisks: true }],
  [9, {}, { cores: 32, devices: 36, hasHardDisks: true }],
  [8, { cloud: { workers: 8 } }, { cores: 32, hasHardDisks: true }],
  [28, {}, { cores: 32, devices: 0 }],
  [1, {}, { cores: 8, memoryBytes: 2 ** 30 }],
  [8, { cloud: { workers: 8 } }, { cores: 2 }],
  [1, { proxy: { httpWorkers: 0 } }, { cores: 8 }],
  [3, { proxy: { httpWorkersMin: 2 } }, { cores: 2 }],
])('%i workers with %j on %j', (count, settings, machine) => {
  const whole = { memoryBytes: 2 ** 38, devices: 4, ...machine };
  expect(workerCount(settingsOf(settings), whole)).toBe(count);
});
