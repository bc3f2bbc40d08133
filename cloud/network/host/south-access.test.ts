import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemRandom, VirtualClock } from '#common';
import { SouthAccess } from './south-access.ts';

test('the certificate of the southbound database is renewed before it expires', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-south-'));
  try {
    const clock = new VirtualClock();
    const access = new SouthAccess({ folder, socket: '', clock, random: systemRandom });
    const after = async (days: number) => {
      await clock.advance(days * 86_400_000);
      await access.prepare();
      return fs.readFileSync(join(folder, 'server.pem'), 'utf8');
    };
    const first = await after(0);
    expect(await after(400)).toBe(first);
    expect(await after(100)).not.toBe(first);
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
});
