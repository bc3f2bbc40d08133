import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { EveLog, eveFile } from './eve-log.ts';

const line = (signature_id: number, atMs = 0): string =>
  `${JSON.stringify({ timestamp: new Date(atMs), alert: { signature_id, severity: 1 } })}\n`;

test('a flood is counted without hiding other signatures, and a partial line waits', async () => {
  const folder = await fs.mkdtemp(join(tmpdir(), 'pileus-eve-'));
  onTestFinished(() => fs.rm(folder, { recursive: true }));
  const log = new EveLog({ open: (name) => fs.open(join(folder, name), 'r+') });
  const after = (text: string) => fs.appendFile(join(folder, eveFile), text).then(() => log.read());
  const late = line(1, 10_000);
  expect(await after(line(1).repeat(100))).toHaveLength(30);
  expect(await after(line(2) + late.slice(0, 9))).toMatchObject([{ signature_id: 2 }]);
  expect(await after(late.slice(9))).toMatchObject([{ signature_id: 1, suppressed: 70 }]);
});
