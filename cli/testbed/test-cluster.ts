/** A simulated cluster of storage nodes and one API node: create, start, stop and remove. */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  Failure,
  isFailure,
  pollUntil,
  retry,
  systemClock,
  systemFiles,
  systemRandom,
} from '#common';
import { stopProcess } from '#common/system/processes';
import { dataFolder, findRunningPid, writePrivate } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { prepareCluster } from '#membership/nodes/prepare';
import { call } from '#server/operator/client';
import { settingsOf } from '#server/settings';
import {
  createDiskImage,
  diskOf,
  mountDisk,
  shareMounts,
  unmountDisk,
  unshareMounts,
} from './disks.ts';
import {
  addressAt,
  claimNetwork,
  makeNamespace,
  namespaceOf,
  removeNamespaces,
  type SimulatedNetwork,
} from './namespaces.ts';

export interface TestClusterOptions {
  readonly folder: string;
  readonly zones: number;
  readonly nodes: number;
  readonly devices: number;
  readonly replicas: number;
  readonly partPower: number;
  /** Gives each device a disk of this size. Otherwise devices are plain folders. */
  readonly diskMib?: number;
  readonly settings?: unknown;
}

const Machine = Type.Object({
  name: Type.String(),
  address: Type.String(),
  namespace: Type.String(),
  zone: Type.Optional(Type.Integer()),
  roles: Type.Array(Type.String()),
  config: Type.String(),
  /** Devices that have disks of their own. */
  disks: Type.Optional(Type.Array(Type.String())),
});
export type Machine = Static<typeof Machine>;

const ClusterFile = Type.Object({
  version: Type.Literal(1),
  tag: Type.String(),
  network: Type.String(),
  machines: Type.Array(Machine),
});
type ClusterFile = Static<typeof ClusterFile>;

const storagePort = 8090;
const frontPort = 8080;
const firstOctet = 10;
/** Generous for busy hosts. A process that fails is noticed at once. */
const startMsMax = 300_000;
const stopMsMax = 30_000;

export async function makeCluster(options: TestClusterOptions): Promise<ClusterFile> {
  const these = claimNetwork(systemRandom.bytes(2).toString('hex'));
  try {
    const cluster = await writeCluster(options, these);
    cluster.machines.forEach(({ name, address }) => {
      makeNamespace(these, name, Number(address.split('.')[3]));
    });
    return cluster;
  } catch (error) {
    removeNamespaces(these, []);
    throw error;
  }
}

async function writeCluster(
  options: TestClusterOptions,
  these: SimulatedNetwork,
): Promise<ClusterFile> {
  const folder = resolve(options.folder);
  const machines = Array.from({ length: options.zones * options.nodes }, (_, at) => {
    const zone = Math.floor(at / options.nodes) + 1;
    return {
      name: `z${zone}n${(at % options.nodes) + 1}`,
      zone,
      devices: options.devices,
      host: addressAt(these, firstOctet + at),
      port: storagePort,
    };
  });
  const { replicas, partPower, settings } = options;
  const front = { host: addressAt(these, 2), port: frontPort };
  const policies = settingsOf(settings ?? {}).proxy.erasurePolicies;
  const files = await prepareCluster(
    { folder, machines, replicas, partPower, front, sockets: false, settings, policies },
    systemRandom,
  );
  const cluster: ClusterFile = {
    version: 1,
    ...these,
    machines: files.map(({ name, roles, file }) => {
      const at = machines.findIndex((one) => one.name === name);
      const machine = machines[at];
      const disks = Array.from({ length: options.devices }, (_, one) =>
        deviceName(at * options.devices + one),
      );
      const location =
        machine === undefined
          ? { address: front.host }
          : { address: machine.host, zone: machine.zone };
      return {
        name,
        ...location,
        namespace: namespaceOf(these, name),
        roles: [...roles],
        config: file,
        ...(machine === undefined || options.diskMib === undefined ? {} : { disks }),
      };
    }),
  };
  for (const { name, disks = [] } of cluster.machines)
    for (const disk of disks) createDiskImage(diskOf(folder, name, disk), options.diskMib ?? 0);
  writePrivate(systemFiles, join(folder, 'cluster.json'), `${JSON.stringify(cluster, null, 2)}\n`);
  return cluster;
}

export function readCluster(folder: string): ClusterFile {
  const path = join(resolve(folder), 'cluster.json');
  if (!fs.existsSync(path))
    throw new Failure(
      'missing',
      'no-cluster',
      `There is no test cluster in ${folder}. Create one with pileus testbed up`,
    );
  const document: unknown = JSON.parse(fs.readFileSync(path, 'utf8'));
  if (Value.Check(ClusterFile, document)) return document;
  throw new Failure(
    'corrupt',
    'cluster-damaged',
    `The cluster description ${path} is invalid. Create the cluster again in an empty directory`,
  );
}

export function getMachineByName(folder: string, name: string): Machine {
  const machine = readCluster(folder).machines.find((one) => one.name === name);
  if (machine !== undefined) return machine;
  throw new Failure(
    'missing',
    'no-such-machine',
    `The cluster has no machine ${name}. Use a name that pileus testbed up printed`,
  );
}

export const dataOf = (folder: string, machine: Pick<Machine, 'name'>) =>
  dataFolder(join(resolve(folder), machine.name));

export const disksOf = (folder: string, { name, disks = [] }: Machine) =>
  disks.map((disk) => diskOf(resolve(folder), name, disk));

export interface MachineStartOptions {
  /** The command that runs Pileus, if it is not this process's program. */
  readonly program?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export async function startMachine(
  folder: string,
  machine: Machine,
  how: MachineStartOptions = {},
): Promise<void> {
  const data = dataOf(folder, machine);
  if (findRunningPid(data) !== undefined) return;
  fs.mkdirSync(data.root, { recursive: true, mode: 0o700 });
  for (const disk of disksOf(folder, machine)) mountDisk(disk);
  const logFile = join(resolve(folder), `${machine.name}.log`);
  const output = fs.openSync(logFile, 'w', 0o600);
  const { namespace, roles, config } = machine;
  const own = [process.execPath, ...process.execArgv, process.argv[1] ?? ''];
  const program = how.program ?? own;
  const args = ['netns', 'exec', namespace, ...program, 'run', ...roles, '--config', config];
  const child = spawn('ip', args, {
    detached: true,
    stdio: ['ignore', output, output],
    env: { ...process.env, ...how.env },
  });
  fs.closeSync(output);
  let ended = false;
  child.on('exit', () => {
    ended = true;
  });
  child.unref();
  const isReady = () => fs.readFileSync(logFile, 'utf8').includes('is ready');
  const polling = { clock: systemClock, everyMs: 50, limitMs: startMsMax };
  await pollUntil(polling, () => ended || isReady());
  if (isReady()) return;
  const message = `${machine.name}: ${fs.readFileSync(logFile, 'utf8').slice(-1000)}`;
  throw new Failure('closed', 'start-failed', message);
}

export async function stopMachine(folder: string, machine: Machine): Promise<void> {
  const data = dataOf(folder, machine);
  const pid = findRunningPid(data);
  if (pid === undefined) return;
  // The process unlocks its folder shortly before it exits, and its disks may be unmounted next.
  await stopProcess(pid, { clock: systemClock, graceMs: stopMsMax, killMs: Infinity });
}

export async function startAll(folder: string): Promise<void> {
  const { machines } = readCluster(folder);
  if (machines.some(({ disks }) => disks !== undefined)) shareMounts(resolve(folder));
  const isFront = ({ name }: Machine) => name === 'front';
  await Promise.all(
    machines.filter((one) => !isFront(one)).map((one) => startMachine(folder, one)),
  );
  for (const machine of machines.filter(isFront)) await startMachine(folder, machine);
}

/** A rolling restart: each storage node once the cluster can spare it, then the API node. */
export async function restartAll(folder: string, report: (line: string) => void): Promise<void> {
  const { machines } = readCluster(folder);
  const front = dataOf(folder, { name: 'front' });
  for (const machine of machines) {
    if (machine.name !== 'front') await waitUntilSafeToStop(front, machine.name);
    await stopMachine(folder, machine);
    await startMachine(folder, machine);
    report(`${machine.name} was restarted`);
  }
}

export async function waitUntilSafeToStop(
  front: ReturnType<typeof dataOf>,
  name: string,
): Promise<void> {
  const limits = { firstMs: 200, maxMs: 200, attemptsMax: (10 * startMsMax) / 200 };
  const isRetryable = (error: unknown) => isFailure(error, 'busy');
  await retry({ clock: systemClock, ...limits, isRetryable }, () =>
    call(front, 'node-may-stop', { name }),
  );
}

export async function removeCluster(folder: string): Promise<void> {
  const { machines, ...these } = readCluster(folder);
  for (const machine of machines.toReversed()) await stopMachine(folder, machine);
  for (const disk of machines.flatMap((one) => disksOf(folder, one))) await unmountDisk(disk);
  await unshareMounts(resolve(folder));
  removeNamespaces(
    these,
    machines.map(({ name }) => name),
  );
  fs.rmSync(join(resolve(folder), 'cluster.json'));
}
