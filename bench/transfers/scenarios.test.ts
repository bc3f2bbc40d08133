import { expect, test } from 'vitest';
import { scenariosOf, selectScenarios } from './scenarios.ts';
import { renderTransfers } from './transfers-command.ts';

test('a scenario runs if its name has every word of one filter', () => {
  const all = scenariosOf(512 * 1024 * 1024);
  expect(selectScenarios(all, []).length).toBe(new Set(all.map(({ name }) => name)).size);
  expect(selectScenarios(all, ['tls degraded', 'restic']).map(({ name }) => name)).toEqual([
    'restic single http 128MiB',
    'rclone degraded tls 512MiB',
  ]);
});

test('the ratio divides the processor time of Pileus by that of the other store', () => {
  const of = (cpu_s: number) => ({ cpu_s, elapsed_s: 5, rounds_cpu_s: [cpu_s] });
  const table = renderTransfers([{ name: 'upload', stores: { MinIO: of(4), Pileus: of(2) } }]);
  expect(table.split('\n')[1]?.split(/ +/).slice(1, 4).map(Number)).toEqual([2, 4, 0.5]);
});
