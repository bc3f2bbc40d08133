import { expect, test } from 'vitest';
import { systemClock } from '#common';
import type { ClusterMap } from '../cluster-map.ts';
import { ApiNodeStartup } from './api-node-startup.ts';

const mapOf = (epoch: number) => ({ epoch }) as ClusterMap;

function opening() {
  const adopted: number[] = [];
  const front = new ApiNodeStartup(async ({ epoch }) => {
    adopted.push(epoch);
    return epoch;
  });
  return { adopted, front };
}

test('an API node starts with the current map, and adopts the next one after its start', async () => {
  const { adopted, front } = opening();
  const begun = front.begin(systemClock);
  expect(await front.receive(mapOf(7))).toBe(7);
  await begun;
  const next = front.receive(mapOf(8));
  expect(adopted).toEqual([7]);
  front.opened();
  expect(await next).toBe(8);
  expect(adopted).toEqual([7, 8]);
});

test('without a controller, an API node starts with its stored map', async () => {
  const { adopted, front } = opening();
  const begun = front.begin(systemClock);
  front.onUnreachable();
  await begun;
  expect(adopted).toEqual([]);
});
