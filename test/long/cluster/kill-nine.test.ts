/**
 * Repeats `kill -9` under object and volume load, and verifies acknowledged objects, listings and
 * flushed blocks after each restart. `PILEUS_KILLS=20` is the long run.
 */
// @covers storage-node/log storage-node/store block-gateway/engine/log
// @needs fio python3-libnbd

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { root, runOk } from '../../support/cloud.ts';
import { startStorage } from '../../support/light-clouds.ts';

const rounds = Number(process.env.PILEUS_KILLS ?? casesOf({ usual: 3, all: 5 }));
const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);
const blocks = 2048;
const writer = join(root, 'test/support/nbd-writer.py');

function startWriter(uri: string, state: string, round: number): ChildProcess {
  return spawn('/usr/bin/python3', [writer, 'write', uri, String(blocks), state, String(round)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

const fio = (uri: string, more: readonly string[]) =>
  runOk('fio', [
    '--name=verify',
    '--ioengine=nbd',
    `--uri=${uri}`,
    '--rw=randwrite',
    '--bs=4k',
    '--iodepth=16',
    '--size=16m',
    '--verify=crc32c',
    '--verify_fatal=1',
    '--end_fsync=1',
    '--randseed=7',
    '--output-format=terse',
    '--verify_state_save=0',
    ...more,
  ]);

test('repeated kills lose no acknowledged or flushed write', async () => {
  const cloud = await startStorage('kill-nine');
  onTestFinished(() => cloud.remove());
  const first = await cloud.session();
  expect(
    (await fetch(`${first.url}/load`, { method: 'PUT', headers: { 'x-auth-token': first.token } }))
      .status,
  ).toBe(201);
  const volume = async (name: string) =>
    JSON.parse(
      await cloud.pileus([
        'volume',
        'create',
        '--name',
        name,
        '--size',
        '64MiB',
        '--export',
        '--json',
      ]),
    ).nbd as string;
  const numbered = await volume('numbered');
  const verified = await volume('verified');
  const state = join(cloud.data, '..', 'blocks.txt');
  const load = new ObjectLoad('load', seed);

  for (let round = 0; round < rounds; round++) {
    const session = await cloud.session();
    // A full pass of fio, flushed at its end, must survive the kill that comes after it.
    await fio(verified, ['--do_verify=0', `--offset=${16 * (round % 4)}m`]);
    const child = startWriter(numbered, state, round);
    await new Promise((resolve) => child.stdout?.once('data', resolve));
    const stop = new AbortController();
    const before = load.acknowledged;
    const running = load.run(session, 8, stop.signal);
    await until(() => expect(load.acknowledged).toBeGreaterThan(before + 20 + 15 * (round % 10)));
    cloud.killNine();
    stop.abort();
    await running;
    child.kill('SIGKILL');
    await cloud.restart();
    expect(await load.check(await cloud.session())).toEqual([]);
    await runOk('/usr/bin/python3', [writer, 'check', numbered, String(blocks), state]);
    await fio(verified, ['--verify_only', `--offset=${16 * (round % 4)}m`]);
  }
  expect(load.acknowledged).toBeGreaterThan(rounds * 10);
});
