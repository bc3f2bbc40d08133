/** Twelve members in four racks lose a disk, a machine and a rack. The tests run in order. */
// @covers membership/members
// @alone

import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { watchMachine } from '../../../bench/processes.ts';
import { memberPids } from '../../../bench/scale/local-members.ts';
import { logsFolder, scratchFolder, TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { findLost, say, secondsSince, takePauses } from '../failover/cluster-state.ts';
import type { Probe } from '../failover/probe.ts';
import { repairTraffic, StoredObjects, volumeProbe } from './rack-load.ts';

const racks = 4;
const membersEach = 3;
const trafficRatioMax = 3;
const idleMs = 5_000;

const disks = scratchFolder('twelve-disks');
let cloud: TestCloud;
let first: LoopbackMember;
let objects: StoredObjects;
let probes: Probe[] = [];
let devices = 2 * racks * membersEach;
const all = new Map<string, LoopbackMember>();
const running = new Map<string, LoopbackMember>();

/** m1 to m3 are in rack 1, and so on. */
const namesIn = (rack: number) =>
  Array.from({ length: membersEach }, (_, at) => `m${membersEach * (rack - 1) + at + 1}`);

function member(name: string): LoopbackMember {
  const found = all.get(name);
  if (found === undefined) throw new Error(`There is no member ${name}`);
  return found;
}

function deviceOptions(name: string): string[] {
  return ['a', 'b'].flatMap((disk) => {
    const path = `${disks}/${name}-${disk}`;
    fs.mkdirSync(path, { recursive: true });
    return ['--device', path];
  });
}

beforeAll(async () => {
  const settings = 'proxy: {erasurePolicies: cold=4+2, classPolicies: GLACIER_IR=cold}';
  const options = ['--only', 'storage', ...deviceOptions('m1')];
  cloud = await TestCloud.start('twelve', settings, options);
  first = new LoopbackMember(cloud);
  for (const members of [all, running]) members.set('m1', first);
});

afterEach(({ task }) => {
  if (task.result?.state !== 'fail') return;
  const kept = logsFolder();
  for (const [name, { folder }] of all)
    if (fs.existsSync(folder.path('log')))
      fs.cpSync(folder.path('log'), `${kept}/${name}`, { recursive: true });
  say(`logs are in ${kept}`);
});

afterAll(async () => {
  await Promise.all(probes.map((probe) => probe.stop()));
  objects?.close();
  await Promise.all([...all.values()].map((one) => one.kill()));
  await cloud?.remove();
  fs.rmSync(disks, { recursive: true, force: true });
});

/** The ring has exactly these members' devices, and every replica and fragment is in its place. */
async function untilRedundant(): Promise<void> {
  await until(async () => {
    const status = await first.call('status');
    expect(status.problems).toEqual([]);
    expect(status.ring.state).toBe('done');
    expect(status.devices.filter(({ weight }) => weight > 0)).toHaveLength(devices);
    expect(status.devices).toHaveLength(devices);
    expect(status.machines).toHaveLength(running.size);
    expect(status.redundancy.degraded).toBe(0);
    expect(status.copies.fragments.lacking).toBe(0);
  });
  const ring = loadMap(first.folder)?.ring;
  for (let partition = 0; partition < (ring?.partitionCount ?? 1); partition++)
    expect(new Set(ring?.primaries(partition).map(({ zone }) => zone)).size).toBe(3);
}

async function kill(names: readonly string[]): Promise<void> {
  for (const name of names) running.delete(name);
  await Promise.all(names.map((name) => member(name).kill()));
  await until(
    () => first.call('node-list'),
    (nodes) => nodes.every(({ name, joined }) => joined !== names.includes(name)),
  );
}

/** Runs the operator's commands for a loss, and checks their outcome. */
async function rebuild(devicesLost: number, commands: () => Promise<unknown>): Promise<void> {
  const [beganMs, before] = [performance.now(), await repairTraffic(running)];
  await commands();
  devices -= devicesLost;
  await untilRedundant();
  const after = await repairTraffic(running);
  const bytes = [...running.keys()].map((name) => (after.get(name) ?? 0) - (before.get(name) ?? 0));
  const mean = bytes.reduce((sum, one) => sum + one) / bytes.length;
  const ratio = Math.max(...bytes) / mean;
  say(`rebuilt in ${secondsSince(beganMs)} s; pauses: ${JSON.stringify(takePauses(probes))}`);
  say(
    `repair traffic by machine, MiB: ${bytes.map((one) => (one / 2 ** 20).toFixed(1)).join(' ')}`,
  );
  expect(probes.flatMap(({ failures }) => failures)).toEqual([]);
  expect(mean).toBeGreaterThan(0);
  expect(ratio).toBeLessThanOrEqual(trafficRatioMax);
}

test('twelve members form a cluster', async () => {
  const beganMs = performance.now();
  const { token } = JSON.parse(await first.pileus('invite', '--machines', '11', '--json'));
  for (let rack = 1; rack <= racks; rack++) {
    const names = namesIn(rack).filter((name) => name !== 'm1');
    for (const name of names) all.set(name, await first.sibling(name));
    const join = async (name: string) => {
      const place = ['--name', name, '--zone', `${rack}`, ...deviceOptions(name)];
      await member(name).join(token, '--no-wait', ...place);
      running.set(name, member(name));
    };
    await Promise.all(names.map(join));
  }
  await untilRedundant();
  say(`twelve members after ${secondsSince(beganMs)} s`);
  const used = watchMachine({
    pids: memberPids([...all.values()].map(({ folder }) => folder.root)),
  });
  await sleep(idleMs);
  const percent = (100_000 * (used().serverCpuS ?? 0)) / idleMs / all.size;
  say(`an idle member uses ${percent.toFixed(1)} % of a core`);
  objects = await StoredObjects.create([first, member('m4')], cloud.info.s3);
  probes = [...objects.startProbes(), await volumeProbe(first)];
});

test('a disk is lost', async () => {
  const victim = member('m2');
  const [device = ''] = fs.readdirSync(victim.folder.path('devices'));
  await victim.pileus('down');
  fs.rmSync(fs.readlinkSync(victim.folder.path('devices', device)), { recursive: true });
  await victim.pileus('up');
  await rebuild(1, () => first.pileus('ring', 'apply', '--remove', device, '--wait'));
});

test('a machine is lost', async () => {
  await kill(['m5']);
  await rebuild(2, () => first.pileus('node', 'remove', 'm5', '--keep-secrets'));
});

test('a rack is lost', async () => {
  await kill(namesIn(4));
  await rebuild(2 * membersEach, async () => {
    for (const name of namesIn(4)) await first.pileus('node', 'remove', name, '--keep-secrets');
  });
});

test('the rebuilt data survives the loss of another rack', async () => {
  await kill(namesIn(3));
  expect(await findLost(probes)).toEqual([]);
  expect(await objects.findLost()).toEqual([]);
  expect(probes.flatMap(({ failures }) => failures)).toEqual([]);
});
