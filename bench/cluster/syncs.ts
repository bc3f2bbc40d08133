/**
 * Counts what three nodes of each store sync for a PUT, with their default settings: the calls that
 * strace sees, and the flushes that reach their disk. The latter include files opened with O_DSYNC.
 *
 *     sudo node bench/cluster/syncs.ts [FOLDER_OF_PROGRAMS]
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import { readProcessFile } from '#common/system/processes';
import { type DiskImage, kernelNameOf } from '../../cli/testbed/disks.ts';
import { bodyOf } from '../bodies.ts';
import { runProgram } from '../processes.ts';
import { ownLauncher } from '../scale/stores/bench-cloud.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { withLoopDisks } from '../scale/stores/loop-disks.ts';
import { S3Client } from '../scale/stores/s3-requests.ts';
import { sessionAt } from '../transfers/clients.ts';
import { findProgram } from '../transfers/stores.ts';
import { startMembers } from './members.ts';
import { type Contender, Network, type Site } from './nodes.ts';
import { startGarageNodes, startMinioNodes, startSeaweedNodes } from './peers.ts';

const puts = 50;
const program = (name: string) => findProgram(name, process.argv[2], 'cluster');
const starts: ((site: Site) => Promise<Contender | undefined>)[] = [
  (site) => startMinioNodes(site, program('minio')),
  (site) => startSeaweedNodes(site, program('weed')),
  (site) => startGarageNodes(site, program('garage')),
  async (site) => (await startMembers(site, ownLauncher))[0],
];

/** The paths that the processes sync during `load`. */
async function traceSyncs(pids: number[], file: string, load: () => Promise<void>) {
  const calls = '--trace=fsync,fdatasync,syncfs,sync,msync,sync_file_range';
  const args = ['-fyqq', calls, '-o', file, '-p', `${pids}`];
  const strace = spawn(program('strace'), args, { stdio: 'inherit' });
  const ended = once(strace, 'exit');
  try {
    const isTraced = (pid: number) => !readProcessFile(pid, 'status').includes('TracerPid:\t0');
    const polling = { clock: systemClock, everyMs: 500, limitMs: 30_000 };
    if (!(await pollUntil(polling, () => pids.every(isTraced))))
      throw new Error('strace could not attach to the store');
    await load();
  } finally {
    strace.kill();
    await ended;
  }
  const lines = fs.readFileSync(file, 'utf8').matchAll(/^\d+ +\w*sync\w*\((?:\d+<(.*?)>)?/gm);
  return [...lines].map(([, path = '']) => path);
}

async function count({ name, access, pids }: Contender, disk: DiskImage): Promise<void> {
  const statFile = `/sys/block/${kernelNameOf(disk)}/stat`;
  const flushes = () => Number(fs.readFileSync(statFile, 'utf8').trim().split(/\s+/)[15]);
  const client = new S3Client(sessionAt(access));
  const put = (key: string, kib: number) =>
    client.put({ bucket: 'syncs', key }, bodyOf(key, kib * 1024));
  await client.createBucket('syncs');
  for (const kib of [4, 1024]) {
    await put(`first-${kib}`, kib);
    await runProgram(['sync', '--file-system', disk.mountPoint]);
    const before = flushes();
    const paths = await traceSyncs(pids(), `${disk.file}.trace`, async () => {
      for (let at = 0; at < puts; at++) await put(`${kib}-${at}`, kib);
    });
    const folders = paths.filter((one) => fs.existsSync(one) && fs.statSync(one).isDirectory());
    const calls = `${paths.length} sync calls, ${folders.length} of them on directories`;
    const line = `${name}, ${puts} PUTs of ${kib} KiB: ${calls}; ${flushes() - before} flushes`;
    process.stdout.write(`${line}\n`);
  }
  client.close();
}

await interruptibly(async (signal) => {
  using root = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-syncs-'));
  using network = new Network();
  for (const start of starts)
    await withLoopDisks({ folder: root.path, count: 1, mebibytes: 16_384 }, async (disks) => {
      signal.throwIfAborted();
      for (const disk of disks) {
        await using running = new AsyncDisposableStack();
        const store = await start({ nodes: network.nodes, folder: disk.mountPoint, running });
        if (store !== undefined) await count(store, disk);
      }
    });
});
