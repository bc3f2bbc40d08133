/** Removes what a run has left behind. Everything is found by its owner, never by its name. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import { ifThere } from '#common/if-there';
import { loopDevicesOn, needsDetaching } from '#common/system/loop-devices';
import { parentPidOf, signalPid, startTimeOf } from '#common/system/processes';
import { tryToolSync } from '#common/system/tools';
import { scratchListFile } from './outcome.ts';
import { root } from './test-files.ts';

/** The testbed puts its network devices into this group. No two live keepers have the same. */
export const linkGroup = String(0x5000_0000 + process.pid);

const stepMsMax = 30_000;

/** Runs in the keeper, of which every process of the run is a descendant. */
export async function removeLeftovers(runFolder: string): Promise<void> {
  const listed = ifThere(() => fs.readFileSync(scratchListFile(runFolder), 'utf8')) ?? '';
  const folders = listed.split('\n').filter((folder) => fs.existsSync(folder));
  // Only a cloud whose daemons still run removes its devices, firewall rules and cgroups.
  for (const data of folders.map((folder) => join(folder, 'data')).filter(hasNetworks))
    spawnSync(join(root, 'pileus'), ['down', '--all', '--timeout', '0', '--data', data], {
      stdio: 'ignore',
      timeout: stepMsMax,
    });
  await pollUntil({ clock: systemClock, everyMs: 20, limitMs: stepMsMax }, () => {
    const pids = descendants();
    for (const pid of pids) signalPid(pid, 'SIGKILL');
    return pids.length === 0;
  });
  if (process.getuid?.() === 0) tryToolSync(['ip', 'link', 'delete', 'group', linkGroup]);
  for (const folder of folders) removeFolder(folder);
}

const hasNetworks = (data: string): boolean => fs.existsSync(join(data, 'run/net'));

function descendants(): number[] {
  const pids = fs.readdirSync('/proc').map(Number).filter(Number.isInteger);
  const children = Map.groupBy(pids, parentPidOf);
  const found = new Set(children.get(process.pid));
  for (const pid of found) for (const child of children.get(pid) ?? []) found.add(child);
  return [...found].filter((pid) => startTimeOf(pid) !== undefined);
}

function removeFolder(folder: string): void {
  const isInside = (path: string) => `${path}/`.startsWith(`${folder}/`);
  for (const device of loopDevicesOn(isInside).filter(needsDetaching))
    tryToolSync(['losetup', '--detach', device]);
  for (const path of mountPoints().filter(isInside).reverse())
    tryToolSync(['umount', '--lazy', '--no-canonicalize', path]);
  // A mount may lead to files that are not the run's.
  const mounted = mountPoints().find(isInside);
  const { failure } = mounted === undefined ? tryToolSync(['rm', '-rf', folder]) : {};
  if (mounted !== undefined || failure !== undefined)
    console.error(`Could not remove ${folder}: ${failure?.message ?? `${mounted} is mounted`}`);
}

const mountPoints = (): string[] =>
  fs
    .readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .flatMap((line) => line.split(' ')[1] ?? [])
    .map((path) =>
      path.replaceAll(/\\(\d{3})/g, (_, code) => String.fromCharCode(Number(`0o${code}`))),
    );
