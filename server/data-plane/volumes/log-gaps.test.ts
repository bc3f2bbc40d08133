import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemDisk, VirtualClock } from '#common';
import { diskFailure } from '#common/disk';
import { systemError } from '#common/errno';
import { dataFolder } from '#membership/folder/data-folder';
import { logGapProblems, watchNewLogGaps } from './log-gaps.ts';

test.each(['EIO', 'EACCES'] as const)(
  'a device that fails with %s stops neither status nor the gateway',
  async (name) => {
    using temporary = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-gaps-'));
    const real = dataFolder(temporary.path);
    for (const device of ['d1', 'd2'])
      fs.mkdirSync(real.path('devices', device), { recursive: true });
    const exists = (path: string) =>
      path.startsWith(real.path('devices', 'd1'))
        ? Promise.reject(diskFailure(systemError(name, 'access', path), path))
        : systemDisk.exists(path);
    const [folder, clock] = [{ ...real, disk: { ...systemDisk, exists } }, new VirtualClock()];
    const { hasLogGap } = watchNewLogGaps(folder, clock);
    expect(await hasLogGap()).toBe(false);
    fs.writeFileSync(real.path('devices', 'd2', 'log-gap'), '');
    expect(await hasLogGap()).toBe(true);
    expect(await logGapProblems(folder, clock)).toEqual([expect.stringContaining('log of d2')]);
  },
);
