import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemRandom, VirtualClock } from '#common';
import { SouthAccess } from './south-access.ts';

test('the certificate of the southbound database and its CA are renewed before they expire', async () => {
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
    for (let year = 0; year < 20; year++) {
      const server = new X509Certificate(await after(365));
      const ca = new X509Certificate(fs.readFileSync(join(folder, 'authority.pem')));
      expect(server.verify(ca.publicKey) && server.validToDate < ca.validToDate).toBe(true);
    }
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
});
