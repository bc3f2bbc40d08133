// @slow
import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isFailure } from '#common';
import { startTimeOf } from '#common/system/processes';
import { claimDataFolder, dataFolder, findRunningPid, releaseDataFolder } from './data-folder.ts';

test('looking up the running process does not fail while that process exits', async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-running-'));
  const folder = dataFolder(root);
  try {
    claimDataFolder(folder);
    expect(findRunningPid(folder)).toBe(process.pid);
    releaseDataFolder(folder);
    expect(findRunningPid(folder)).toBeUndefined();

    // Another process that starts and exits in a tight loop.
    const path = JSON.stringify(folder.path('run', 'pid'));
    const script = `const fs = require('fs'); for (let n = 0; n < 20000; n++) { fs.writeFileSync(${path}, '1 1'); fs.unlinkSync(${path}); }`;
    const other = spawn(process.execPath, ['-e', script]);
    const ended = new Promise<number | null>((resolve) => other.on('exit', resolve));
    let isOver = false;
    void ended.then(() => {
      isOver = true;
    });
    while (!isOver) {
      for (let n = 0; n < 100; n++) expect(findRunningPid(folder)).toBeUndefined();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(await ended).toBe(0);
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
});

test("a second process is refused, and leaves the first one's PID file intact", async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-running-'));
  const folder = dataFolder(root);
  const other = spawn('sleep', ['600']);
  try {
    const pid = other.pid ?? 0;
    fs.mkdirSync(folder.path('run'));
    fs.writeFileSync(folder.path('run', 'pid'), `${pid} ${startTimeOf(pid)}\n`);
    let refusal: unknown;
    try {
      claimDataFolder(folder);
    } catch (error) {
      refusal = error;
    }
    expect(isFailure(refusal, 'conflict')).toBe(true);
    releaseDataFolder(folder);
    expect(findRunningPid(folder)).toBe(pid);

    const ended = new Promise((resolve) => other.on('exit', resolve));
    other.kill('SIGKILL');
    await ended;
    claimDataFolder(folder);
    expect(findRunningPid(folder)).toBe(process.pid);
  } finally {
    other.kill('SIGKILL');
    fs.rmSync(root, { recursive: true, force: true });
  }
});
