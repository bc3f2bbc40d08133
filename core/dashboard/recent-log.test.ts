import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemDisk } from '#common';
import { readRecentLog } from './recent-log.ts';

test('the newest messages of a level are read with their cause, and without other fields', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-log-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = join(folder, 'pileus.log');
  expect(await readRecentLog(systemDisk, path, 'info')).toEqual([]);
  const line = (level: number, msg: string, more = {}) =>
    `${JSON.stringify({ level, time: 't', msg, ...more })}\n`;
  fs.writeFileSync(
    path,
    line(50, 'too old', { padding: 'x'.repeat(2 ** 20) }) +
      line(40, 'cannot save', { err: { message: 'disk full' }, path: '/a' }) +
      line(30, 'started').repeat(600) +
      line(60, 'stopping') +
      '{"level":50,"ti',
  );
  expect(await readRecentLog(systemDisk, path, 'warn')).toEqual([
    { time: 't', level: 'error', message: 'stopping' },
    { time: 't', level: 'warn', message: 'cannot save: disk full' },
  ]);
  expect(await readRecentLog(systemDisk, path, 'info')).toHaveLength(500);
});
