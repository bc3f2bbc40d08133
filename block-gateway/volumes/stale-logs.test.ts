import { describe, expect, it } from 'vitest';
import { changeHead } from '../engine/head/head-row.ts';
import { crashedRelease } from '../testing/crashed-release.ts';
import { EngineFixture, volumeId } from '../testing/engine-fixture.ts';
import { releaseStaleLogs } from './stale-logs.ts';

describe('log files and memory after a crash', () => {
  it.each([
    ['are kept for a volume that may want them', 'keep', 1],
    ['are let go when the volume was opened elsewhere since', 'elsewhere', 0],
    ['are let go when the volume is deleted', 'delete', 0],
  ])('%s', async (_name, then, kept) => {
    const world = new EngineFixture();
    await world.addVolume(1024 * 1024);
    const volume = await (await world.engine()).open(volumeId);
    await volume.write(0, Buffer.alloc(4096, 1), 0, 4096);
    await volume.flush();
    const { disk } = await crashedRelease('local');
    const { tables } = world.store;
    if (then === 'elsewhere') {
      await changeHead(tables, volumeId, (head) => ({ ...head, tail: [{ epoch: 2, first: 1 }] }));
    }
    if (then === 'delete')
      await changeHead(tables, volumeId, (head) => ({ ...head, state: 'deleting' }));
    const memory = world.memory.survivors();
    const { context } = await new EngineFixture({ store: world.store, disk, memory }).engine();
    const claims = () =>
      [context.oldLogs, context.sharedSegments].map((one) => one.claimants().size);
    expect(claims()).toEqual([1, 1]);
    await releaseStaleLogs(context);
    expect(claims()).toEqual([kept, kept]);
    expect((await disk.list('/log')).some(({ name }) => name.startsWith('log-'))).toBe(kept > 0);
  });
});
