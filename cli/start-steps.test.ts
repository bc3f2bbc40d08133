import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lastStep } from '#server/start/start-steps';
import { upCommand } from './commands/up.ts';

test('the last logged startup step is shown as the current one', () => {
  const folder = mkdtempSync(join(tmpdir(), 'pileus-steps-'));
  const words = join(folder, 'start.log');
  writeFileSync(words, '');
  expect(lastStep(words)).toBe('loading the program');
  writeFileSync(
    words,
    'starting: opening 4 storage devices\nstarting: opening the services\n(a warning)\n',
  );
  expect(lastStep(words)).toBe('opening the services');
  rmSync(folder, { recursive: true });
});

test('`up --port` means `--port-base`', () => {
  const { unknown } = upCommand().parseOptions(['--port', '9000']);
  expect(unknown).toEqual([]);
});
