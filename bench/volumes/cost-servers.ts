/** The NBD servers of `pileus bench volume-costs`, which it starts itself. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import { readProcesses, runProgram, withDescendants } from '../processes.ts';
import { memberPids } from '../scale/local-members.ts';
import { type CostRow, isWrite } from './cost-rows.ts';

export interface Served {
  readonly uri: string;
  readonly pids: readonly number[];
}

export interface CostServer {
  readonly name: string;
  readonly replicas: number;
  /** Serves the volume for the duration of `work`. */
  serve<T>(row: CostRow, work: (served: Served) => Promise<T>): Promise<T>;
}

interface Site {
  readonly folder: string;
  readonly port: number;
  readonly spanBytes: number;
}

/** One replica on each disk. Folders of one file system stand for the disks. */
export async function startPileus(
  { folder, port, spanBytes }: Site,
  how: { readonly disks: number; readonly launcher: string },
  running: AsyncDisposableStack,
): Promise<CostServer> {
  const data = join(folder, 'data');
  const run = (...args: string[]) => runProgram([how.launcher, ...args, '--data', data]);
  const disks = Array.from({ length: how.disks }, (_, at) => join(folder, `disk${at}`));
  for (const disk of disks) fs.mkdirSync(disk, { recursive: true });
  running.defer(async () => {
    if (fs.existsSync(data)) await run('down');
    fs.rmSync(folder, { recursive: true, force: true });
  });
  const layout = [
    '--replicas',
    `${how.disks}`,
    ...disks.flatMap((disk) => ['--device', disk]),
    '--allow-shared',
  ];
  await run('up', '--only', 'storage', '--port-base', `${port}`, ...layout);
  const create = async (name: string) =>
    JSON.parse(
      await run('volume', 'create', name, '--size', `${spanBytes / 2 ** 20}MiB`, '--json'),
    );
  // An export that has lost its volume to the socket may not write again, so each has its own.
  const uris = { tcp: (await create('tcp')).nbd, unix: (await create('unix')).nbd_unix };
  const pids = [...withDescendants(readProcesses(), memberPids([data]))];
  return {
    name: how.disks === 1 ? 'Pileus, 1 disk' : `Pileus, ${how.disks} disks`,
    replicas: how.disks,
    serve: ({ transport }, work) => work({ uri: uris[transport], pids }),
  };
}

/** A new process serves each row, because the cache mode is fixed at its start. */
export async function startQemu({ folder, port, spanBytes }: Site): Promise<CostServer> {
  fs.mkdirSync(folder);
  const [image, socket, pidFile] = [
    join(folder, 'qcow2'),
    join(folder, 'nbd'),
    join(folder, 'pid'),
  ];
  await runProgram(['qemu-img', 'create', '-f', 'qcow2', image, `${spanBytes}`]);
  return {
    name: 'qemu-nbd',
    replicas: 1,
    async serve(row, work) {
      const isTcp = row.transport === 'tcp';
      const place = isTcp ? ['--bind=127.0.0.1', `--port=${port}`] : [`--socket=${socket}`];
      const cache = `--cache=${isTcp && isWrite(row) ? 'directsync' : 'writeback'}`;
      const words = ['--persistent', '--format=qcow2', `--pid-file=${pidFile}`, cache, ...place];
      fs.rmSync(pidFile, { force: true });
      const child = spawn('qemu-nbd', [...words, image], { stdio: 'ignore' });
      const exited = once(child, 'exit');
      try {
        const isUp = () => fs.existsSync(pidFile) || child.exitCode !== null;
        await pollUntil({ clock: systemClock, everyMs: 20, limitMs: 30_000 }, isUp);
        const uri = isTcp ? `nbd://127.0.0.1:${port}/` : `nbd+unix:///?socket=${socket}`;
        return await work({ uri, pids: [child.pid ?? 0] });
      } finally {
        child.kill();
        await exited;
      }
    },
  };
}
