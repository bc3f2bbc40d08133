/** The previous release backs up a cloud to an S3 store, and the working tree restores it. */
// @covers replicator/backup cli/backup
// @needs git images
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withNbd } from '../../../bench/nbd-client.ts';
import {
  freePortBase,
  launcher,
  pileus,
  runOk,
  scratchFolder,
  TestCloud,
} from '../../support/cloud.ts';
import { fill, settings } from './filling.ts';
import { changes, inventoryOf } from './inventory.ts';
import { previousRelease, releasedProgram } from './released.ts';

const place = 's3://offsite/cloud';
const writeTimes = /^\/(compute\/servers\/.*\/updated|object-store\?.*\/last_modified): /;

test('every resource and its data come back in an empty folder', async () => {
  const scratch = scratchFolder('offsite');
  const [lost, restored] = [join(scratch, 'lost'), join(scratch, 'restored')];
  const program = await releasedProgram(previousRelease);
  const target = await TestCloud.start('target', undefined, ['--only', 'storage']);
  onTestFinished(async () => {
    await program.run(['down', '--data', lost]);
    await pileus(['down', '--data', restored]);
    await target.remove();
    fs.rmSync(scratch, { recursive: true, force: true });
  });
  await target.pileus(['bucket', 'create', 'offsite']);
  const options = {
    env: { ...target.s3Env(), AWS_ENDPOINT_URL: target.info.endpoints.s3 },
    input: 'a long passphrase\n',
  };

  fs.mkdirSync(lost);
  fs.writeFileSync(join(lost, 'settings.yaml'), settings);
  const info = await program.up(lost, '--port-base', `${await freePortBase()}`);
  const { volumes } = await fill(program, lost, info);
  const before = await inventoryOf(info);
  await program.json(['backup', 'protect', place, '--wait', '--data', lost], options);
  expect((await program.run(['down', '--data', lost])).code).toBe(0);
  fs.rmSync(lost, { recursive: true });

  const command = (...args: string[]) => runOk(launcher, [...args, '--data', restored], options);
  const json = async (...args: string[]) => JSON.parse(await command(...args, '--json'));
  await command('backup', 'restore', place);
  const restoredInfo = await json('up', '--port-base', `${await freePortBase()}`);
  await command('backup', 'status', '--wait');

  const changed = changes(before, await inventoryOf(restoredInfo));
  // The restore writes the records of servers and containers, and leaves out the unfinished upload.
  expect(changed.filter((change) => !writeTimes.test(change))).toEqual([
    '/object-store?format=json/2/bytes: 5642881 → 400001',
    expect.stringMatching(/^\/s3\/sealed\?uploads: /),
  ]);
  for (const [name, seed] of Object.entries(volumes)) {
    const { nbd } = await json('volume', 'show', name);
    const content = await withNbd(nbd, (disk) => disk.read(0, disk.sizeBytes));
    expect(content.equals(Buffer.alloc(2 ** 20, seed)), `the content of ${name}`).toBe(true);
  }
  expect(await json('verify', '--deep')).toMatchObject({ findings: [] });
});
