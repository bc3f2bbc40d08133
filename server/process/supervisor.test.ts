import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { flagsFor } from './supervisor.ts';

/** Runs `script` as the data plane, with a `sleep` that only counts the seconds. */
function supervise(script: string) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-supervisor-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  fs.writeFileSync(join(folder, 'pileus.json'), '');
  fs.writeFileSync(join(folder, 'sleep'), '#!/bin/sh\nprintf .\n', { mode: 0o755 });
  const supervisor = join(import.meta.dirname, 'supervisor.sh');
  const { status, stdout } = spawnSync(
    '/bin/sh',
    [supervisor, folder, '/bin/sh', '-c', script, 'up'],
    {
      cwd: folder,
      env: { PATH: `${folder}:${process.env.PATH}`, PILEUS_LAUNCHER: 'echo' },
      encoding: 'utf8',
    },
  );
  return { status, pauses: stdout.split('|').map(({ length }) => length) };
}

test('a failed first start is not repeated', () => {
  expect(supervise('printf "|"; exit 3')).toEqual({ status: 3, pauses: [0, 0] });
});

test('a first start that has put the previous settings back is launched again', () => {
  expect(supervise('exit 99')).toEqual({ status: 0, pauses: ['up\n'.length] });
});

test('a restart learns the status of the process before it', () => {
  const script = `case $PILEUS_RESTARTS in 0) kill -USR1 $PILEUS_SUPERVISOR; kill -KILL $$ ;; esac
    rm pileus.json
    exit $PILEUS_LAST_STATUS`;
  expect(
    supervise(`[ "$PILEUS_LAST_STATUS" != 137 ] || PILEUS_LAST_STATUS=7; ${script}`).status,
  ).toBe(7);
});

test('later starts are repeated with growing pauses until the data folder is gone', () => {
  const script = `printf "|"
    case $PILEUS_RESTARTS in 0) kill -USR1 $PILEUS_SUPERVISOR ;; 8) rm pileus.json ;; esac
    exit 3`;
  expect(supervise(script)).toEqual({ status: 3, pauses: [0, 0, 1, 3, 7, 15, 15, 15, 15, 0] });
});

test.each([
  [256, 2],
  [512, 2],
  [768, 2],
  [960, 32],
  [16_384, 32],
])('with %i MiB of memory, the young generation has up to %i MiB', (memoryMib, youngMib) => {
  expect(flagsFor('storage', memoryMib * 2 ** 20)).toContain(`--max-semi-space-size=${youngMib}`);
});
