/**
 * A guest's database keeps running, and stays consistent, while the API node that serves its volume
 * is killed repeatedly. `PILEUS_FRONT_KILLS=50` is the long run.
 */
// @covers block-gateway/nbd block-gateway/routing membership/nodes
// @needs root guest postgresql libnbd-bin

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { seededRandom } from '#common';
import { checkDatabase } from '../../cluster/database/check-database.ts';
import { DatabaseFiles, DatabaseGuest } from '../../cluster/database/database-guest.ts';
import { launcher, runOk, scratchFolder } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { SplitCloud } from '../../support/split-cloud.ts';

const kills = Number(process.env.PILEUS_FRONT_KILLS ?? 3);
const seed = Number(process.env.PILEUS_STORM_SEED ?? 1);
/** Commits between a start and the next kill. The number varies, to hit different moments. */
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
  'a busy database sees no error while its API node is killed',
  async () => {
    onTestFailed(() => {
      const logs = keepLogs(cloud.folder);
      guest?.keepConsole(logs);
      console.log(`seed ${seed}; logs are in ${logs}`);
    });
    const files = new DatabaseFiles(folder);
    const front = ['--data', join(cloud.folder, 'front'), '--json'];
    const from = ['--from', files.path('database.raw')];
    const created = await runOk(launcher, [
      'volume',
      'create',
      '--name',
      'ledger',
      ...from,
      ...front,
    ]);
    const { nbd_unix: uri } = JSON.parse(created) as { readonly nbd_unix: string };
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
    expect(await checkDatabase(folder, uri, committed)).toEqual([]);
  },
  // Only for hangs: a guest on a busy host needs ten minutes for its first commit.
  (kills * 300 + 3600) * 1000,
);
