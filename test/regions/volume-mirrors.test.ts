/** Volume mirrors between two regions 100 ms apart. Prints what it measures. */
// @covers core/volume/mirrors
// @needs root namespaces procps vde2 guest fio libnbd-bin postgresql

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { withMessage } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { mountDisk, unmountDisk } from '../../cli/testbed/disks.ts';
import { checkDatabase } from '../cluster/database/check-database.ts';
import { DatabaseFiles, DatabaseGuest } from '../cluster/database/database-guest.ts';
import { entriesQuery } from '../cluster/database/ledger.ts';
import { queryPostgres, withServer } from '../cluster/database/postgres-programs.ts';
import { runOk, scratchFolder } from '../support/cloud.ts';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { joinCloud, startCloud } from './joined-clouds.ts';
import { createMirrored, failOver, nbdUri, untilState, volumeApi } from './mirrored-volumes.ts';

const mib = 2 ** 20;
/** IP and TCP, with timestamps. */
const headerBytes = 52;

let machines: TestMachines;
let paris: TestMachine;
let oslo: TestMachine;
let folder: string;

beforeAll(async () => {
  folder = scratchFolder('mirrored-database');
  machines = await TestMachines.start('volume-mirrors', { count: 2, regions: 2, disks: 0 });
  [paris, oslo] = [machines.get('m1'), machines.get('m2')];
  await startCloud(paris, 'all');
  await startCloud(oslo, 'storage');
  await joinCloud(paris, oslo, ['paris', 'oslo']);
});
afterAll(async () => {
  await machines?.remove();
  fs.rmSync(folder, { recursive: true, force: true });
});

/** Writes incompressible blocks, each at most once. */
const fio = (uri: string, options: string) =>
  runOk('fio', [
    '--name=w',
    '--ioengine=nbd',
    `--uri=${uri}`,
    '--refill_buffers',
    '--end_fsync=1',
    ...options.split(' '),
  ]);

const expectEqualContent = (id: string) =>
  runOk('qemu-img', ['compare', '-f', 'raw', '-F', 'raw', nbdUri(paris, id), nbdUri(oslo, id)]);

function counter(from: number, to: number) {
  const start = machines.sent(from, to);
  const since = (field: 'bytes' | 'packets') => machines.sent(from, to)[field] - start[field];
  return { ip: () => since('bytes'), tcp: () => since('bytes') - headerBytes * since('packets') };
}

test('the link holds a bandwidth limit, adds little to the payload, and resumes a transfer', async () => {
  const id = await createMirrored(paris, 'bulk');
  const writeAtOnce = async (size: string) => {
    machines.setLink(1, 2, 'down');
    await until(
      () => paris.pileus(['region', 'list']),
      (text) => text.includes('unreachable'),
    );
    await fio(nbdUri(paris, id), `--rw=write --bs=1m --size=${size}`);
    machines.setLink(1, 2, 'up');
    return counter(1, 2);
  };
  await paris.pileus(['region', 'set', 'oslo', '--bandwidth', '2MiB']);
  const sent = await writeAtOnce('64m');
  await until(
    async () => sent.ip(),
    (bytes) => bytes > 8 * mib,
  );
  const [window, startedMs] = [counter(1, 2), performance.now()];
  await sleep(20_000);
  const rate = (window.ip() / (performance.now() - startedMs)) * (1000 / (2 * mib));
  await paris.pileus(['region', 'wait']);
  const [tcp, ip] = [sent.tcp() / (64 * mib), sent.ip() / (64 * mib)];
  console.log(
    `rate ${rate.toFixed(3)} of the limit; per byte ${tcp.toFixed(3)} in TCP, ${ip.toFixed(3)} in IP`,
  );
  expect.soft(rate).toBeLessThan(1.1);
  expect.soft(tcp).toBeLessThan(1.03);

  await paris.pileus(['region', 'set', 'oslo', '--bandwidth', '8MiB']);
  const resumed = await writeAtOnce('128m');
  await until(
    async () => resumed.tcp(),
    (bytes) => bytes > 80 * mib,
  );
  await oslo.powerOff();
  await oslo.boot();
  await paris.pileus(['region', 'set', 'oslo', '--bandwidth', 'unlimited']);
  await paris.pileus(['region', 'wait']);
  console.log(
    `128 MiB across a power cut of the receiver: ${(resumed.tcp() / mib).toFixed(0)} MiB sent`,
  );
  expect(resumed.tcp()).toBeLessThan(180 * mib);
  await expectEqualContent(id);
});

test('a planned failover under writes loses nothing when either region crashes during it', async () => {
  const id = await createMirrored(paris, 'moving');
  const io = (at: TestMachine, command: string) =>
    runOk('qemu-io', ['-f', 'raw', '-c', command, nbdUri(at, id)]);
  for (const [round, victim] of [paris, paris, oslo, oslo].entries()) {
    const [from, to] = round % 2 === 0 ? [paris, oslo] : [oslo, paris];
    await io(from, `write -P ${round + 1} 0 8M`);
    const writer = fio(nbdUri(from, id), '--rw=randwrite --offset=8m --size=64m --rate_iops=20');
    const disconnected = expect(writer).rejects.toThrow(withMessage(' exited '));
    await sleep(3_000);
    await failOver(from, to === oslo ? 'oslo' : 'default');
    await disconnected;
    await sleep(1_500 - 400 * round);
    await victim.powerOff();
    await victim.boot();
    await untilState(from, id, to === oslo ? 'maintenance failed-over' : 'maintenance enabled');
    await to.pileus(['region', 'wait']);
    await io(to, `read -P ${round + 1} 0 8M`);
    await expect(io(from, 'write 0 4k')).rejects.toThrow(withMessage(' exited '));
    await expectEqualContent(id);
    expect((await (await volumeApi(from)).ok('GET', '/snapshots')).snapshots).toEqual([]);
  }
}, 1_800_000);

/** Lets the file system and the database recover, as a server would. Returns the last entry. */
async function recover(file: string): Promise<number> {
  const disk = { file, mountPoint: join(folder, 'recovered') };
  const data = join(disk.mountPoint, 'ledger');
  fs.mkdirSync(disk.mountPoint);
  mountDisk(disk);
  try {
    fs.rmSync(join(data, 'postmaster.pid'));
    let entries = '';
    withServer(folder, data, () => {
      entries = queryPostgres(folder, entriesQuery);
    });
    return Number(entries.split(' ')[1]);
  } finally {
    await unmountDisk(disk);
  }
}

test("a guest's database is consistent and recent after a forced failover, and fails back incrementally", async () => {
  const files = new DatabaseFiles(folder);
  const id = await createMirrored(paris, 'ledger');
  await runOk('nbdcopy', ['--flush', files.path('database.raw'), nbdUri(paris, id)]);
  await paris.pileus(['region', 'wait']);
  const guest = new DatabaseGuest(files, nbdUri(paris, id));
  onTestFinished(() => guest.kill());
  await guest.commitsMore(1);
  const seen: { committed: number; atMs: number }[] = [];
  for (let tick = 0; tick < 450; tick++) {
    seen.push({ committed: guest.committed, atMs: performance.now() });
    await sleep(100);
  }
  const diedMs = performance.now();
  await paris.powerOff();
  await guest.kill();

  await failOver(oslo, 'oslo');
  await untilState(oslo, id, 'available failed-over');
  const copy = join(folder, 'failed-over.raw');
  await runOk('nbdcopy', [nbdUri(oslo, id), copy]);
  const last = await recover(copy);
  const ageS = (diedMs - (seen.findLast(({ committed }) => committed <= last)?.atMs ?? 0)) / 1000;
  console.log(
    `${last} of ${guest.committed} commits survived; the database is ${ageS.toFixed(1)} s old`,
  );
  expect(await checkDatabase(folder, copy, last)).toEqual([]);

  await fio(nbdUri(oslo, id), '--rw=randwrite --bs=4k --size=1g --io_size=16m');
  const sent = counter(2, 1);
  await paris.boot();
  await oslo.pileus(['region', 'wait']);
  await failOver(oslo, 'default');
  await untilState(oslo, id, 'maintenance enabled');
  console.log(`the failback sent ${(sent.ip() / (16 * mib)).toFixed(3)} times what changed`);
  expect(sent.ip() / (16 * mib)).toBeLessThan(1.2);
  await expectEqualContent(id);
  const { snapshots } = await (await volumeApi(paris)).ok('GET', '/snapshots');
  expect(snapshots).toMatchObject([{ volume_id: id, status: 'available' }]);
}, 3_600_000);
