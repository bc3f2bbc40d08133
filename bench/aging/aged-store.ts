/** Starts a store with its default settings on a loop device, and reads that device's counters. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { sumOf } from '#common';
import { createDiskImage, kernelNameOf, mountDisk, unmountDisk } from '../../cli/testbed/disks.ts';
import { bytesOnDisk, readProcesses, runProgram, withDescendants } from '../processes.ts';
import { BenchCloud, sessionOf } from '../scale/stores/bench-cloud.ts';
import type { S3Session } from '../session.ts';
import { sessionAt } from '../transfers/clients.ts';
import { findProgram, startMinio } from '../transfers/stores.ts';

export interface StoreRequest {
  readonly store: 'Pileus' | 'MinIO';
  /** One replica means one device, as with `pileus server`. */
  readonly replicas: number;
  /** `devices`: the data folder is elsewhere. `members`: so it is for each of three members. */
  readonly layout: 'whole' | 'devices' | 'members';
  readonly diskBytes: number;
  readonly folder: string;
  /** A store uses up to 60 ports. */
  readonly portBase: number;
  readonly running: AsyncDisposableStack;
}

export interface Counts {
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly flushes: number;
  /** Of each member. */
  readonly cpuS: readonly number[];
}

export interface AgedStore {
  readonly session: S3Session;
  /** For the files of clients. */
  readonly folder: string;
  /** Writes the page cache back first, which causes no I/O if it is clean. */
  counts(): Promise<Counts>;
  usedBytes(): number;
  /** The size of the file system without its own metadata. */
  sizeBytes(): number;
}

const sectorBytes = 512;

export async function startStore(request: StoreRequest): Promise<AgedStore> {
  const { folder, running } = request;
  const disk = { file: join(folder, 'disk.img'), mountPoint: join(folder, 'disk') };
  running.defer(() => unmountDisk(disk));
  createDiskImage(disk, Math.ceil(request.diskBytes / 2 ** 20));
  mountDisk(disk);
  const start = request.store === 'MinIO' ? startPeer : startOwn;
  const { session, members } = await start(request, disk.mountPoint);
  const statFile = `/sys/block/${kernelNameOf(disk)}/stat`;
  return {
    session,
    folder,
    counts: async () => {
      if (request.layout === 'whole') await runProgram(['sync', '--file-system', disk.mountPoint]);
      const fields = fs.readFileSync(statFile, 'utf8').trim().split(/\s+/).map(Number);
      const [read = 0, written = 0, flushes = 0] = [fields[2], fields[6], fields[15]];
      const processes = readProcesses();
      const cpuOf = (pids: () => number[]) =>
        sumOf([...withDescendants(processes, pids())].map((pid) => processes.get(pid)?.cpuS ?? 0));
      const bytes = { readBytes: read * sectorBytes, writtenBytes: written * sectorBytes };
      return { ...bytes, flushes, cpuS: members.map(cpuOf) };
    },
    usedBytes: () => bytesOnDisk(disk.mountPoint) ?? 0,
    sizeBytes: () => {
      const { blocks, bsize } = fs.statfsSync(disk.mountPoint);
      return blocks * bsize;
    },
  };
}

async function startPeer({ portBase, running }: StoreRequest, folder: string) {
  const options = { layout: 'single', tls: undefined, folder, portBase, running } as const;
  const { access, pids } = await startMinio(findProgram('minio', undefined), options);
  return { session: sessionAt(access), members: [pids] };
}

async function startOwn(request: StoreRequest, disk: string) {
  const { layout, replicas, folder, running } = request;
  const memberAt = (at: number) => {
    const portBase = request.portBase + 20 * at;
    const cloud = new BenchCloud({
      data: join(layout === 'whole' ? disk : folder, `m${at}`),
      portBase,
    });
    running.defer(() => cloud.kill());
    const count = { whole: 0, devices: replicas, members: 1 }[layout];
    const devices = Array.from({ length: count }, (_, device) => join(disk, `m${at}-${device}`));
    for (const device of devices) fs.mkdirSync(device);
    const place = ['--host', '127.0.0.1', '--port-base', `${portBase}`];
    return { cloud, options: [...place, ...devices.flatMap((device) => ['--device', device])] };
  };
  const first = memberAt(0);
  const others = layout === 'members' ? [memberAt(1), memberAt(2)] : [];
  if (replicas === 1) first.cloud.configure({ cloud: { devices: 1 } });
  const shape = ['--only', 'storage', '--replicas', layout === 'members' ? '1' : `${replicas}`];
  const printed = await first.cloud.command('up', ...shape, ...first.options);
  const token = / join (pileus-\S+)/.exec(printed)?.[1] ?? '';
  for (const [at, { cloud, options }] of others.entries())
    await cloud.command('join', token, '--name', `m${at + 2}`, ...options);
  const members = [first, ...others].map(
    ({ cloud }) =>
      () =>
        cloud.pids(),
  );
  return { session: sessionOf(await first.cloud.up()), members };
}
