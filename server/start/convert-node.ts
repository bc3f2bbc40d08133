/**
 * A storage node's side of `pileus join` with a member's token. The node keeps its folder and
 * devices, and serves until the controller has admitted it. The machine stays a node until
 * `pileus.json` is written.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { parse, stringify } from 'yaml';
import { Failure, systemClock, systemFiles } from '#common';
import { commandName, shellWord } from '#common/system/environment';
import { signalPid, waitForExit } from '#common/system/processes';
import { loadMap } from '#membership/cluster-map';
import {
  type DataFolder,
  findRunningPid,
  lockUnlessOccupied,
  occupiedFailure,
  writePrivate,
} from '#membership/folder/data-folder';
import { linkedDevices } from '#membership/folder/link-device';
import type { JoinRequest } from '#membership/members/joining/join-request';
import { measureDevices } from '#membership/members/member-storage';
import { type NodeConfig, readNodeConfig } from './node-config.ts';

interface NodeChoice {
  readonly name?: string;
  readonly zone?: string;
  readonly region?: number;
  readonly devices: readonly string[];
}

const stopMsMax = 60_000;
const configIn = (folder: DataFolder) => folder.path('node.yaml');
const isMember = (folder: DataFolder) => fs.existsSync(folder.path('pileus.json'));

/** The settings of the storage node in this folder, unless it has become a member. */
export function findStorageNode(folder: DataFolder): NodeConfig | undefined {
  if (isMember(folder) || !fs.existsSync(configIn(folder))) return undefined;
  const config = readNodeConfig(configIn(folder));
  if (config.data === folder.root) return config;
  const message = `The data of storage node ${config.name} is in ${config.data}. Move it to ${folder.root}, and set "data: ." in node.yaml`;
  throw new Failure('invalid', 'bad-settings', message);
}

/** For `pileus run storage`, which a service manager may still start. */
export function refuseFormerNode(folder: DataFolder): void {
  if (!isMember(folder)) return;
  const message = `${folder.root} belongs to a member. Start it with ${commandName} up --data ${shellWord(folder.root)}, and disable the service pileus-storage`;
  throw new Failure('conflict', 'joined-already', message);
}

/** The node's part of the join request. */
export async function describeNode(folder: DataFolder, config: NodeConfig, choice: NodeChoice) {
  const { clusterId, name } = config;
  const linked = linkedDevices(folder);
  const isKept =
    (choice.name ?? name) === name &&
    choice.zone === undefined &&
    choice.region === undefined &&
    choice.devices.every((path) => linked.has(resolve(path)));
  if (!isKept) {
    const message = `Storage node ${name} keeps its name, zone, region and devices. Leave out --name, --zone, --region and --device`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const listed = loadMap(folder)?.nodes.find((node) => node.name === name)?.devices ?? [];
  const devices = [...new Set([...config.devices, ...listed])];
  // Device IDs are never reused, so each attempt has the same ID and no other machine has it.
  const id = createHash('sha256').update(`${clusterId} ${config.devices}`).digest('hex');
  return {
    id: id.slice(0, 16),
    name,
    // A controller that cannot convert nodes then refuses the name as taken.
    isNameChosen: true,
    deviceBytes: (await measureDevices(folder, devices)).map(({ sizeBytes }) =>
      Math.max(1, sizeBytes),
    ),
    node: { clusterId, devices, isRunning: findRunningPid(folder) !== undefined },
  } satisfies Partial<JoinRequest>;
}

/** Stops the node's process, locks the folder, and keeps the node's settings for the member. */
export async function retireNode(folder: DataFolder): Promise<void> {
  const pid = findRunningPid(folder);
  if (pid !== undefined) {
    signalPid(pid, 'SIGTERM');
    await waitForExit(pid, systemClock, stopMsMax);
  }
  if ((await lockUnlessOccupied(folder)) !== undefined) throw occupiedFailure(folder);
  const { settings } = parse(fs.readFileSync(configIn(folder), 'utf8'));
  if (settings) writePrivate(systemFiles, folder.path('settings.local.yaml'), stringify(settings));
}
