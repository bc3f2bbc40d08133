/** The actions of `pileus testbed`, for clusters of members and of storage nodes. */

import * as fs from 'node:fs';
import { Failure } from '#common';
import { readYamlFile } from '#common/documents/yaml-file';
import { commandName, shellWord } from '#common/system/environment';
import { ensurePackages, packagesFor } from '#common/system/packages';
import { signalPid } from '#common/system/processes';
import { installMemberPrograms } from '#failover/managed/install';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { print } from '../commands/options.ts';
import { renderTable } from '../commands/table.ts';
import { ClusterFaults } from './cluster-faults.ts';
import { MemberCluster } from './member-cluster.ts';
import * as nodes from './test-cluster.ts';

export interface UpOptions {
  readonly zones: number;
  readonly nodes: number;
  readonly devices: number;
  readonly replicas: number;
  readonly partPower: number;
  readonly diskMib?: number;
  readonly members?: number;
  readonly regions?: number;
  readonly roundTripMs?: number;
  readonly only?: string;
  readonly settings?: string;
  readonly json?: boolean;
}

export async function up(folder: string, options: UpOptions): Promise<void> {
  const { members, regions, only, roundTripMs } = options;
  if (roundTripMs !== undefined && regions === undefined)
    throw new Failure('invalid', 'bad-arguments', '--round-trip-ms needs --regions');
  const existing = MemberCluster.find(folder);
  if ((existing ?? members ?? regions ?? only) === undefined) return upNodes(folder, options);
  for (const name of existing?.names ?? []) await start(folder, name);
  const cluster = existing ?? (await createMembers(folder, options));
  const machines = cluster.members.map(({ machine, region, data }) => ({
    name: machine.name,
    address: machine.address,
    region,
    data,
  }));
  if (options.json === true) return print({ machines, freeAddress: cluster.freeAddress });
  const rows = machines.map(({ name, address, region }) => [name, address, String(region)]);
  print(renderTable(['name', 'address', 'region'], rows));
  print(`\n${commandName} address set ${cluster.freeAddress} --data ${shellWord(`${folder}/m1`)}`);
  print(
    `${commandName} testbed kill ${shellWord(folder)} m1\n${commandName} status --data ${shellWord(`${folder}/m2`)}`,
  );
}

async function createMembers(folder: string, options: UpOptions): Promise<MemberCluster> {
  const { regions = 1, members = Math.max(3, regions), roundTripMs = 100, devices, only } = options;
  if (members < regions)
    throw new Failure('invalid', 'bad-arguments', `${regions} regions need as many --members`);
  const given: { cloud?: object } = readSettings(options) ?? {};
  const settings = { ...given, cloud: { partPower: options.partPower, ...given.cloud } };
  // The simulated machines reach no package mirror.
  ensurePackages(packagesFor.address, 'the shared address');
  if (only === undefined) {
    ensurePackages([...packagesFor.servers, ...packagesFor.networks], 'servers');
    await installMemberPrograms();
  }
  return MemberCluster.create(folder, { members, regions, roundTripMs, devices, only, settings });
}

async function upNodes(folder: string, options: UpOptions): Promise<void> {
  if (!fs.existsSync(`${folder}/cluster.json`))
    await nodes.makeCluster({ folder, ...options, settings: readSettings(options) });
  await nodes.startAll(folder);
  const cluster = nodes.readCluster(folder);
  if (options.json === true) return print(cluster);
  const rows = cluster.machines.map(({ name, address, zone }) => [
    name,
    address,
    zone === undefined ? 'controller, API node' : `zone ${zone}`,
  ]);
  print(renderTable(['name', 'address', 'role'], rows));
  print(`\n${commandName} status --data ${shellWord(`${folder}/front`)}`);
}

const readSettings = ({ settings: file }: UpOptions): unknown =>
  file === undefined
    ? undefined
    : readYamlFile(file, { code: 'bad-settings', read: (cluster) => cluster });

export function start(folder: string, name: string): Promise<void> {
  const cluster = MemberCluster.find(folder);
  if (cluster !== undefined) return new ClusterFaults(cluster).start(name);
  return nodes.startMachine(folder, nodes.getMachineByName(folder, name));
}

export const stop = (folder: string, name: string): Promise<void> =>
  MemberCluster.find(folder)?.stop(name) ??
  nodes.stopMachine(folder, nodes.getMachineByName(folder, name));

export async function kill(folder: string, name: string): Promise<void> {
  const cluster = MemberCluster.find(folder);
  if (cluster !== undefined) return cluster.kill(name);
  const pid = findRunningPid(nodes.dataOf(folder, nodes.getMachineByName(folder, name)));
  if (pid !== undefined) signalPid(pid, 'SIGKILL');
}

export async function restart(folder: string): Promise<void> {
  const cluster = MemberCluster.find(folder);
  if (cluster === undefined) return nodes.restartAll(folder, print);
  for (const { machine, data } of cluster.members) {
    await nodes.waitUntilSafeToStop(dataFolder(data), machine.name);
    await cluster.restart(machine.name);
    print(`${machine.name} was restarted`);
  }
}

export const down = (folder: string): Promise<void> =>
  MemberCluster.find(folder)?.remove() ?? nodes.removeCluster(folder);
