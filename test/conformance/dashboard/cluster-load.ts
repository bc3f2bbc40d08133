/** Generates cluster traffic for the graphs in the manual's pictures. */

import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { noise } from '#common/testing/noise';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import { S3Client } from '../../support/s3-client.ts';
import { put } from './showcase.ts';

const secondsMax = 600;
const wave = (second: number, periodS: number): number =>
  1.3 + Math.sin((2 * Math.PI * second) / periodS);

export async function loadCluster(machine: TestMachine, until: Promise<unknown>): Promise<void> {
  const volume = { name: 'postgres', size: 20 * 1024 ** 3, export: true };
  const { nbd_unix = '' } = await call(dataFolder(machine.data), 'volume-create', volume);
  const commands = Array.from({ length: secondsMax }, (_, at) => [
    `write ${at}M ${64 * Math.round(2 * wave(at, 50))}k`,
    `read ${at}M ${64 * Math.round(8 * wave(at, 80))}k`,
    'sleep 950',
  ]);
  const options = commands.flat().flatMap((one) => ['-c', one]);
  const client = spawn('qemu-io', ['-f', 'raw', '-t', 'writeback', ...options, nbd_unix], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  let isOver = false;
  const over = until.finally(() => {
    isOver = true;
    client.kill();
  });
  await Promise.all([loadObjects(machine, () => isOver), over]);
}

async function loadObjects(machine: TestMachine, isOver: () => boolean): Promise<void> {
  const { endpoints, s3: keys } = await machine.info();
  const s3 = new S3Client(endpoints.s3, keys, { pooled: true });
  const get = (key: string) => s3.send({ method: 'GET', path: `/media/launch/${key}` });
  for (let at = 0; !isOver(); at++) {
    const pause = sleep(1_000);
    await put(s3, `/backups/chunk-${at}`, noise(Math.round(200_000 * wave(at, 40)), `${at}`));
    for (let count = 0; count < 4 * wave(at, 65); count++)
      await get(count % 4 === 0 ? 'product-shot.jpg' : 'index.html');
    if (at % 47 === 0) await get('missing.html');
    await pause;
  }
  s3.close();
}
