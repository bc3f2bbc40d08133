/** Restores a large versioned bucket to an earlier time, and kills the server halfway. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { pollUntil, systemClock } from '#common';
import { runTool } from '#common/system/tools';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { bodyOf } from '../bodies.ts';
import { renderFigure, renderTable } from '../table.ts';
import { BenchCloud, ownLauncher, sessionOf } from './stores/bench-cloud.ts';
import { type S3Client, sendRequests } from './stores/s3-requests.ts';

const help = `node bench/scale/restore.ts [--objects 1000000] [--port-base 18000]

Stores the objects in a versioned bucket: one in 995 has 1 MiB, and the others 16 bytes. Then it overwrites a tenth of them, deletes another tenth,
and restores the bucket. It kills the server when half are restored, starts it again, and compares every 97th object and all large ones.`;

const { values } = parseArgs({
  options: {
    objects: { type: 'string', default: '1000000' },
    'port-base': { type: 'string', default: '18000' },
    help: { type: 'boolean', default: false },
  },
});
const count = Number(values.objects);
const bucket = 'documents';
const nameOf = (at: number) => ({ bucket, key: `object-${String(at).padStart(9, '0')}` });
const isLarge = (at: number) => at % 995 === 0;
const contentOf = (at: number) => bodyOf(nameOf(at).key, isLarge(at) ? 2 ** 20 : 16);

async function blobMib({ data }: BenchCloud): Promise<number> {
  const folders = fs.globSync(join(data, 'devices/*/{,*/,*/*/}blobs'));
  const total = await runTool(['du', '--summarize', '--total', '--block-size=1M', ...folders]);
  return Number(/(\d+)\s+total/.exec(total)?.[1]);
}

async function measure(cloud: BenchCloud): Promise<void> {
  const session = sessionOf(await cloud.up());
  const forEach = (send: (client: S3Client, at: number) => Promise<unknown>) =>
    sendRequests(session, { count, concurrency: 64, send });
  await cloud.command('bucket', 'create', bucket, '--versioning', 'on');
  await forEach((client, at) => client.put(nameOf(at), contentOf(at)));
  const time = new Date().toISOString();
  await systemClock.sleep(10);
  await forEach(async (client, at) => {
    if (at % 10 === 0) await client.delete(nameOf(at));
    if (at % 10 === 5) await client.put(nameOf(at), Buffer.from('changed'));
  });

  const [mibBefore, cpuBeforeS, startedMs] = [await blobMib(cloud), cloud.cpuSeconds(), Date.now()];
  const restore = (...options: string[]) => {
    const words = ['bucket', 'restore', bucket, ...options, '--data', cloud.data];
    return once(spawn(ownLauncher, words, { stdio: 'inherit' }), 'exit');
  };
  const status = () => call(dataFolder(cloud.data), 'bucket-restore-show', { container: bucket });
  const first = restore('--at', time, '--yes');
  const polling = { clock: systemClock, everyMs: 200, limitMs: Infinity };
  await pollUntil(polling, async () => (await status()) !== null);
  const previewedMs = Date.now();
  await pollUntil(polling, async () => ((await status())?.counts.undelete ?? 0) >= count / 20);
  const firstCpuS = cloud.cpuSeconds() - cpuBeforeS;
  await cloud.kill();
  await first;
  await cloud.up();
  await restore();
  const [endedMs, cpuS] = [Date.now(), firstCpuS + cloud.cpuSeconds()];

  await forEach(async (client, at) => {
    if (at % 97 === 0 || isLarge(at)) await client.verify(nameOf(at), contentOf(at));
  });
  const figures = {
    'Preview, s': (previewedMs - startedMs) / 1000,
    'Restore with a restart, s': (endedMs - previewedMs) / 1000,
    'CPU time of both, s': cpuS,
    'Blob files before, MiB': mibBefore,
    'Blob files afterwards, MiB': await blobMib(cloud),
  };
  const rows = Object.entries(figures).map(([name, value]) => [name, renderFigure(value)]);
  process.stdout.write(`${renderTable([`${count} objects`, ''], rows)}\n`);
}

if (values.help || !(Number.isInteger(count) && count >= 20)) process.stdout.write(`${help}\n`);
else {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-restore-'));
  const cloud = new BenchCloud({ data: folder, portBase: Number(values['port-base']) });
  try {
    await measure(cloud);
  } finally {
    await cloud.down();
    fs.rmSync(folder, { recursive: true });
  }
}
