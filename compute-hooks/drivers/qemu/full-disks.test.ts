import { expect, it } from 'vitest';
import { VirtualClock } from '#common';
import { resumeAfterNoSpace } from './full-disks.ts';
import type { MonitorEvent } from './monitor.ts';

it('resumes a guest that was paused by a full disk, and no other', async () => {
  const clock = new VirtualClock();
  let status = 'running';
  let asked: string[] = [];
  let tell = (_event: MonitorEvent) => {};
  const monitor = {
    isOver: false,
    on: (listener: typeof tell) => {
      tell = listener;
      return () => {};
    },
    run: async (command: string) => {
      asked.push(command);
      return { status };
    },
  };
  const within = async (ms: number) => {
    asked = [];
    await clock.advance(ms);
    return asked;
  };
  resumeAfterNoSpace(monitor, clock);
  expect(await within(60_000)).toEqual(['query-status']);

  status = 'io-error';
  tell({ event: 'BLOCK_IO_ERROR', data: { action: 'report' } });
  expect(await within(60_000)).toEqual([]);
  // Each failed request has its own event.
  for (let at = 0; at < 3; at++) tell({ event: 'BLOCK_IO_ERROR', data: { action: 'stop' } });
  expect(await within(9000)).toEqual([]);
  expect(await within(60_000)).toEqual(['query-status', 'cont']);

  status = 'paused';
  tell({ event: 'BLOCK_IO_ERROR', data: { action: 'stop' } });
  expect(await within(60_000)).toEqual(['query-status']);
});
