/** `pileus bench metadata` and `bench disks` at tiny sizes. They verify their own responses. */
// @covers bench/metadata bench/disks
// @needs root rclone xfsprogs

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePortBase, launcher, run, scratchFolder } from '../../support/cloud.ts';

/** The exit status is not checked, since the limits are for the full sizes. */
async function rowsOf(command: string): Promise<Record<string, unknown>[]> {
  const folder = scratchFolder('bench');
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  const json = join(folder, 'result.json');
  const place = ['--folder', folder, '--json', json, '--port-base', `${await freePortBase()}`];
  const ran = await run(launcher, ['bench', ...command.split(' '), ...place]);
  expect(fs.readdirSync(folder), ran.stderr).toEqual(['result.json']);
  return JSON.parse(fs.readFileSync(json, 'utf8')).rows;
}

test('every metadata workload gets the responses that it expects', async () => {
  const sizes = '--deletions 5 --folders 1 --versions 5 --rounds 1 --warm-up 0';
  expect(await rowsOf(`metadata --no-minio ${sizes}`)).toHaveLength(11);
}, 300_000);

test('the modelled disks see three replicas written, and a download from a cold cache', async () => {
  const [upload, download] = await rowsOf('disks --stores replicas --only 3MiB --scale 0.01');
  expect([upload?.error, download?.error]).toEqual([undefined, undefined]);
  expect(upload?.written_bytes).toBeGreaterThanOrEqual(9 * 2 ** 20);
  expect(upload?.flushes).toBeGreaterThanOrEqual(3);
  expect(download?.read_bytes).toBeGreaterThanOrEqual(3 * 2 ** 20);
}, 300_000);
