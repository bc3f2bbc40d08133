/** The faults of machines, disks and networks, and the operator's changes under load. */

import type { CloudStatus } from '#membership/status/cloud-status';
import { between, pick } from './draws.ts';
import { type Drive, filesIn } from './machine/drive.ts';
import type { Host } from './machine/host.ts';
import { reinstall, swapDisks } from './moved-disks.ts';
import type { Scene } from './scene.ts';
import { dayMs, type World } from './world.ts';

/** A machine that runs, and one of its drives. */
interface Target extends Scene {
  readonly host: Host;
  readonly drive: Drive;
}

function set<Key extends keyof Drive>(
  drive: Drive,
  key: Key,
  value: Drive[Key],
  usual: Drive[Key],
) {
  drive[key] = value;
  return () => {
    drive[key] = usual;
  };
}

/** Drives that share a controller fail together. A machine does not outlive its system drive. */
function setTogether<Key extends keyof Drive>(
  { host, drive, random }: Target,
  key: Key,
  values: readonly [value: Drive[Key], usual: Drive[Key]],
) {
  const isShared = random.below(2) === 0;
  const ends = host.drives
    .slice(1)
    .filter((one) => one === drive || (isShared && random.below(2) === 0))
    .map((one) => set(one, key, ...values));
  return () => ends.forEach((end) => void end());
}

/** They destroy nothing that was synced, so they may overlap. Most return what ends them. */
const passing: Readonly<Record<string, (target: Target) => unknown>> = {
  kill: ({ host }) => host.kill(),
  restart: ({ host }) => host.restart(),
  'power-loss': ({ world, host, random }) => {
    const hosts = random.below(3) === 0 ? world.present : [host];
    for (const one of hosts) one.losePower();
    // The others stay off until `status` has named them.
    const returning = hosts.filter(() => random.below(4) > 0);
    return () => returning.forEach((one) => void one.up());
  },
  pause: ({ host }) => host.process?.pause(),
  partition: ({ world, host, random }) => {
    const others = world.present.filter((one) => one !== host && random.below(3) > 0);
    const ways = random.below(4);
    const ends = others.flatMap(({ address }) => [
      ...(ways === 0 ? [] : [world.network.cut(host.address, address)]),
      ...(ways === 1 ? [] : [world.network.cut(address, host.address)]),
    ]);
    return () => ends.forEach((end) => void end());
  },
  reset: ({ host, random }) => {
    for (const { endpoints } of host.process?.threads ?? [])
      for (const one of [...endpoints])
        if (!('path' in one.address) && random.below(2) === 0)
          for (const end of [one, one.peer]) end.fail();
  },
  'slow-network': ({ world, host, random }) => {
    world.network.delaysMs.set(host.address, between(random, 5, 500));
    return () => void world.network.delaysMs.delete(host.address);
  },
  'slow-disk': ({ drive, random }) => set(drive, 'slowness', between(random, 10, 1000), 1),
  'hung-disk': ({ drive }) => {
    if (drive.hang !== undefined) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    const end = set(drive, 'hang', promise, undefined);
    return () => void [end(), resolve()];
  },
  'disk-errors': (target) => {
    const name = pick(target.random, ['EIO', 'EUCLEAN', 'EBADMSG', 'ESTALE'] as const);
    const errors = { name, share: between(target.random, 0.01, 1) };
    return setTogether(target, 'errors', [errors, undefined]);
  },
  'index-crash': (target) => setTogether(target, 'isIndexDown', [true, false]),
  'full-disk': ({ drive, random }) =>
    set(
      drive,
      'foreignBytes',
      drive.capacityBytes - drive.usedBytes - random.below(2) * 2 ** 21,
      0,
    ),
  quota: ({ drive }) => set(drive, 'quotaBytes', drive.usedBytes, Infinity),
  clock: ({ world, host, random }) => {
    const hosts = random.below(3) === 0 ? world.present : [host];
    const skewUs = Math.round(between(random, 60_000, 4000 * dayMs)) * pick(random, [-1000, 1000]);
    for (const one of hosts) one.skewUs = skewUs;
    return () => hosts.forEach((one) => void Object.assign(one, { skewUs: 0 }));
  },
};

/** An episode has at most one of these, and only where the cloud says that it would survive. */
const lasting: Readonly<Record<string, (target: Target, before: CloudStatus) => Promise<void>>> = {
  'dead-disk': async (target, before) => {
    if (await isExpendable(target, before)) target.drive.isDead = true;
  },
  'bit-rot': async (target, before) => {
    const { drive, random, world } = target;
    const files = [...filesIn(drive.root)].filter(
      ([path, { content }]) => /\/(log|blobs)\//.test(path) && content.length > 0,
    );
    if (files.length === 0 || !(await isExpendable(target, before))) return;
    drive.isDamaged = true;
    for (let flips = 1 + random.below(8); flips > 0; flips--) {
      const [path, { content }] = pick(random, files);
      const [position, bytes] = [random.below(content.length), Buffer.alloc(1)];
      content.read(bytes, position);
      bytes.writeUInt8(bytes.readUInt8() ^ (1 << random.below(8)));
      content.apply({ kind: 'write', position, bytes });
      content.sync();
      world.note(`a bit flips in ${path} at ${position}`);
    }
  },
  'lost-machine': async ({ world, host }, { machines }) => {
    const { ifLost } = machines.find(({ name }) => name === host.name) ?? {};
    if (world.present.length < 3 || ifLost?.survives !== true || hasOtherDamage(world, host.drives))
      return;
    host.losePower();
    host.isLost = true;
  },
  join: async ({ world, remedies }) => {
    if (world.present.length < 4 && world.blueprint.settings.cloud.replicas === 3)
      await remedies.addMember();
  },
  'ring-change': async ({ operator, host, random }, { devices, machines }) => {
    const weights: Record<string, number> = {};
    if (random.below(2) === 0) {
      const paths = Array.from({ length: pick(random, [1, 1, 3]) }, () =>
        host.mountNew(8 * 1024 ** 3),
      );
      return void (await operator.attempt('disk-add', { paths }, host));
    }
    if (machines.length === 1) weights[pick(random, devices).name] = pick(random, [20, 300]);
    await operator.attempt('ring-apply', { weights, remove: [] });
  },
  conversion: async ({ operator, random }) => {
    const code = (await operator.attempt('forecast-code', {}))?.code;
    const container = pick(random, ['archive', 'plain']);
    if (code !== undefined) await operator.attempt('bucket-create', { container, code });
  },
  'swapped-disks': async (target, before) => {
    const { world, host, random } = target;
    const others = world.present.filter((one) => one !== host && random.below(2) === 0);
    swapDisks(target, [host, ...others], before);
  },
  reinstall: async (target, before) => {
    const { world, host, random } = target;
    // With fewer members, volumes have writes that only a system drive holds.
    if (world.present.length < 3 || hasOtherDamage(world, [])) return;
    await reinstall(target, random.below(2) === 0 ? [host] : world.present, before);
  },
};

export const faultKinds: readonly string[] = [...Object.keys(passing), ...Object.keys(lasting)];

/** Flipped bits stay unnoticed until the scrub comes by, so they count as a lost disk. */
const hasOtherDamage = (world: World, drives: readonly Drive[]): boolean =>
  world.present.some((host) =>
    host.drives.some(
      (one) => (one.isDamaged || one.isDead) && host.usesDrive(one) && !drives.includes(one),
    ),
  );

async function isExpendable({ world, operator, host, drive }: Target, before: CloudStatus) {
  const [name] = host.devicesOn(drive, before);
  if (name === undefined || drive === host.drives[0]) return false;
  if (hasOtherDamage(world, [drive])) return false;
  return (await operator.attempt('forecast-loss', { of: 'device', name }))?.survives === true;
}

/** Injects this seed's faults for a while. The passing ones have ended when it resolves. */
export async function injectFaults(
  scene: Scene,
  before: CloudStatus,
  { durationMs, during }: { durationMs: number; during: (ended: Promise<unknown>) => unknown },
) {
  const { world, random } = scene;
  const { time, blueprint } = world;
  const enabled = (kinds: object) =>
    Object.keys(kinds).filter((kind) => blueprint.features.has(kind));
  const aim = (kind: string): Target => {
    const host = pick(random, world.running.length > 0 ? world.running : world.present);
    const drive = pick(
      random,
      host.drives.filter((one, at) => at === 0 || one.usedBytes > 0),
    );
    world.count('faults');
    world.disturb(`FAULT ${kind} on ${host.name}, drive ${drive.number}`);
    return { ...scene, host, drive };
  };
  const [endMs, everyMs] = [world.nowMs + durationMs, between(random, 1500, 15_000)];
  const effects: Promise<unknown>[] = [];
  if (enabled(lasting).length > 0 && random.below(3) > 0) {
    const kind = pick(random, enabled(lasting));
    await time.sleep(random.below(5000));
    const change = lasting[kind]?.(aim(kind), before);
    // The forecast must be made, and a machine must join, before other faults interfere.
    await change;
  }
  for (const kinds = enabled(passing); kinds.length > 0;) {
    await time.sleep(2 * everyMs * random.unit());
    if (world.nowMs > endMs) break;
    const kind = pick(random, kinds);
    const end = passing[kind]?.(aim(kind));
    if (typeof end !== 'function') continue;
    const lastsMs = between(random, 200, 25_000);
    const ended = time.sleep(lastsMs).then(() => [world.disturb(`end of ${kind}`), end()]);
    effects.push(ended);
    during(ended);
  }
  await Promise.all(effects);
}
