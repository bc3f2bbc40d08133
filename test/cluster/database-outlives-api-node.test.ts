/**
 * A guest's database goes on while the API node, which serves its disk, is killed and started again, and it is whole in the end. `PILEUS_FRONT_KILLS=50` is the
 * long form.
 */
// @needs root guest postgresql libnbd-bin

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { seededRandom } from '#common';
import { launcher, runOk, scratchFolder } from '../support/cloud.ts';
import { keepLogs } from '../support/kept-logs.ts';
import { SplitCloud } from '../support/split-cloud.ts';
import { DatabaseFiles, DatabaseGuest } from './database/database-guest.ts';
import { faultsOfDatabase } from './database/whole-database.ts';

const kills = Number(process.env.PILEUS_FRONT_KILLS ?? 3);
const seed = Number(process.env.PILEUS_STORM_SEED ?? 1);
/** From one start to the next kill: any moment of the database's work may be the one. */
const commitsBetweenMax = 6;

let folder: string;
let cloud: SplitCloud;
let guest: DatabaseGuest | undefined;

beforeAll(async () => {
  folder = scratchFolder('database');
  cloud = await SplitCloud.start('outlives-api-node', 3);
});
afterAll(async () => {
  await guest?.kill();
  await cloud?.remove();
  fs.rmSync(folder, { recursive: true, force: true });
});

test(
  'a database that writes on and on never notices that the front was killed',
  async () => {
    onTestFailed(() => {
      const logs = keepLogs(cloud.folder);
      guest?.keepConsole(logs);
      console.log(`seed ${seed}; logs are in ${logs}`);
    });
    const files = new DatabaseFiles(folder);
    const front = ['--data', join(cloud.folder, 'front'), '--json'];
    const from = ['--from', files.path('database.raw')];
    const made = await runOk(launcher, ['volume', 'create', '--name', 'ledger', ...from, ...front]);
    const { nbd_unix: uri } = JSON.parse(made) as { readonly nbd_unix: string };
    guest = new DatabaseGuest(files, uri);
    const random = seededRandom(seed);
    for (let at = 0; at < kills; at++) {
      await guest.commitsMore(1 + random.below(commitsBetweenMax));
      await cloud.killNine('front');
      await cloud.startProcess('front', ['proxy', 'controller', 'gateway']);
    }
    await guest.commitsMore(1);
    const committed = await guest.shutDown();
    console.log(`seed ${seed}: ${kills} times killed, ${committed} commits`);
    expect(await faultsOfDatabase(folder, uri, committed)).toEqual([]);
  },
  // Ends what hangs: a guest on a busy host needs ten minutes to its first commit.
  (kills * 300 + 3600) * 1000,
);
