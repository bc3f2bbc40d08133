import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lockBuildOf } from './build-lock.ts';

test('a build excludes other processes until it ends', async () => {
  using scratch = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-lock-'));
  const path = join(scratch.path, 'cache/archive');
  const isFree = () => spawnSync('flock', ['--nonblock', `${path}.lock`, 'true']).status === 0;
  {
    using _lock = await lockBuildOf(path);
    expect(isFree()).toBe(false);
  }
  expect(isFree()).toBe(true);
});
