/** A flipped bit anywhere in LevelDB's files is detected. */
import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, test } from 'vitest';
import { seededRandom, systemDisk } from '#common';
import { LevelFiles } from './level-files.ts';
import { unmapTables } from './unmapped-tables.ts';

async function fill(folder: string): Promise<void> {
  unmapTables();
  const level = new ClassicLevel<string, string>(folder, { writeBufferSize: 256 * 1024 });
  await level.open();
  const random = seededRandom(5);
  for (let round = 0; round < 20; round++) {
    const batch = level.batch();
    for (let i = 0; i < 100; i++)
      batch.put(`key ${random.below(1_000_000)}`, random.bytes(random.below(300)).toString('hex'));
    await batch.write();
  }
  await level.compactRange('a', 'z');
  await level.close();
}

async function check(folder: string): Promise<number> {
  const files = new LevelFiles(systemDisk, folder);
  await files.checkManifest();
  let tables = 0;
  // Twice, since a table without a footer could also be one that is being written.
  for await (const _ of files.checkTables()) tables++;
  for await (const _ of files.checkTables()) tables++;
  return tables / 2;
}

test('any flipped bit in a table, MANIFEST or CURRENT is detected', async () => {
  const folder = fs.mkdtempSync(join(os.tmpdir(), 'pileus-level-'));
  try {
    await fill(folder);
    expect(await check(folder)).toBeGreaterThan(0);
    const random = seededRandom(6);
    const names = fs.readdirSync(folder).filter((name) => /ldb$|^MANIFEST|^CURRENT/.test(name));
    for (let round = 0; round < 60; round++) {
      const path = join(folder, names[round % names.length] ?? '');
      const good = fs.readFileSync(path);
      const isTable = path.endsWith('ldb');
      // The footer of a table contains unused padding.
      const at = random.below(isTable ? good.length - 48 : good.length);
      const bad = Buffer.from(good);
      bad[at] = (bad[at] ?? 0) ^ (1 << random.below(8));
      fs.writeFileSync(path, bad);
      await expect(check(folder), `${path} at ${at}`).rejects.toMatchObject({
        code: 'index-corrupt',
      });
      fs.writeFileSync(path, good);
    }
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
});
