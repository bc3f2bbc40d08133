import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { withNbd } from '../../bench/nbd-client.ts';
import { launcher, run, scratchFolder, type TestCloud } from '../support/cloud.ts';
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

test('a backup that is marked as damaged is listed so, and displaces no sound one', async () => {
  await cloud.pileus(['volume', 'create', '--name', 'marked', '--size', '16MiB']);
  const backUp = () => cloud.pileus(['volume', 'backup', 'marked', '--to', folder]);
  await backUp();
  fs.writeFileSync(join(folder, (await backUp()).split(' ')[0] ?? '', 'manifest.damaged'), '');
  await cloud.pileus(['volume', 'backup-prune', 'marked', '--from', folder, '--keep-last', '1']);
  const listed = await cloud.pileus(['volume', 'backups', 'marked', '--from', folder, '--json']);
  expect(JSON.parse(listed)).toMatchObject([{ state: 'complete' }, { state: 'damaged' }]);
});

test('a backup in S3 is pruned, verified, and restored by its passphrase in another cloud', async () => {
  const other = await startStorage('volume-backup-target', { cloud: { partPower: 4 } });
  onTestFinished(() => other.remove());
  const env = {
    AWS_ENDPOINT_URL: new URL(other.info.endpoints.s3).origin,
    AWS_ACCESS_KEY_ID: other.info.s3.access_key,
    AWS_SECRET_ACCESS_KEY: other.info.s3.secret_key,
  };
  const volume = async ({ data }: TestCloud, ...words: string[]) => {
    const done = await run(launcher, ['volume', ...words, '--data', data], { env });
    return done.code === 0 ? done.stdout : `failed: ${done.stdout}${done.stderr}`;
  };
  const [place, file] = ['s3://offsite/März + more/', join(folder, 'passphrase')];
  fs.writeFileSync(file, 'a passphrase\n');
  const [from, secret] = [
    ['--from', place],
    ['--passphrase-file', file],
  ];
  const { nbd_unix: uri } = JSON.parse(
    await volume(cloud, 'create', 'db', '--size', '1MiB', '--encrypt', 'k', '--json'),
  );
  expect(await volume(cloud, 'backup', 'db', '--to', place)).toMatch(
    /^failed: .*--passphrase-file/s,
  );
  for (const [at, name] of ['a', 'b'].entries()) {
    await withNbd(uri, (disk) => disk.write(at * 512, Buffer.alloc(512, name)));
    expect(await volume(cloud, 'backup', 'db', '--to', place, '--name', name, ...secret)).toContain(
      'changed 512 B',
    );
  }
  expect(await volume(cloud, 'backup-prune', ...from, '--keep-last', '1')).toMatch(
    /^Deleted .*\nFreed/,
  );
  expect(await volume(cloud, 'backup-verify', ...from)).toMatch(
    /^\S+ {2}ok: read (1.*), compared \1/,
  );
  expect(await volume(other, 'backups', ...from)).toMatch(/db +b .* complete/);
  expect(await volume(other, 'restore', 'db', 'db', ...from)).toMatch(
    /^failed: .*--passphrase-file/s,
  );
  const restored = JSON.parse(
    await volume(other, 'restore', 'db/b', 'db', ...from, ...secret, '--json'),
  );
  expect(String(await withNbd(restored.nbd_unix, (disk) => disk.read(0, 1024)))).toMatch(
    /^a{512}b{512}$/,
  );
});
