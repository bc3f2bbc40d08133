import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { type DeviceScanRequest, type DeviceService, emptyDeviceScan } from '#wire';
import { memoryCursors } from '../cursor.ts';
import { DeviceClient } from '../device-client.ts';
import { RepairCounters } from '../repair-counters.ts';
import { ScrubDevice } from './scrub.ts';

const stepBytes = 2 ** 28;

test('a scrub reports the bytes of its pass, also after a restart', async () => {
  const clock = new VirtualClock();
  const service = {
    status: async () => ({ usedBytes: 3 * stepBytes }),
    survey: async (request: DeviceScanRequest) => {
      const next = Number(('after' in request && request.after) || 0) + 1;
      return { ...emptyDeviceScan, bytes: stepBytes, ...(next < 3 && { next: String(next) }) };
    },
  } as DeviceService;
  const parts = {
    peer: new DeviceClient({ device: 0, service, clock, timeoutMs: 1000 }),
    clock,
    cursors: memoryCursors(),
    tally: new RepairCounters(),
    settings: { scrubBytes: stepBytes, scrubPassRestRatio: 0, scrubEveryMs: 0 },
    onBad: () => {},
  };
  const { signal } = new AbortController();
  await new ScrubDevice(parts).step(signal);
  const restarted = new ScrubDevice(parts);
  await restarted.step(signal);
  expect(restarted.progress()).toMatchObject({ done: 2 * stepBytes, total: 3 * stepBytes });
  await restarted.step(signal);
  expect(restarted.progress()).toBeUndefined();
});
