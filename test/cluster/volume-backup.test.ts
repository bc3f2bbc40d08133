import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scratchFolder, type TestCloud } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';

let folder: string;
let cloud: TestCloud;

beforeAll(async () => {
  folder = scratchFolder('volume-backups');
  cloud = await startStorage('volume-backup', { cloud: { partPower: 6 } });
});
afterAll(async () => {
  await cloud?.remove();
  fs.rmSync(folder, { recursive: true, force: true });
});

test('`volume backup` says why it could not build on the earlier backup', async () => {
  await cloud.pileus(['volume', 'create', '--name', 'disk', '--size', '16MiB']);
  const backUp = () => cloud.pileus(['volume', 'backup', 'disk', '--to', folder]);
  const first = await backUp();
  expect(first).not.toContain('Not incremental');
  fs.rmSync(join(folder, first.split(' ')[0] ?? '', 'manifest'));
  expect(await backUp()).toMatch(/ full\n.*\nNot incremental: An object of the backup was deleted/);
});
