/** Holds `status`, `verify`, the space and the background work against the truth. */

import { basename } from 'node:path';
import { settingsOf } from '#server/settings';
import type { Blueprint } from './blueprint.ts';
import { getOf } from './clients/archive.ts';
import { describe, isOk } from './clients/object-client.ts';
import type { Users } from './clients/users.ts';
import { between, pick } from './draws.ts';
import { type Drive, filesIn } from './machine/drive.ts';
import type { Scene } from './scene.ts';
import { dayMs } from './world.ts';

const mib = 1024 ** 2;

/** While a machine is off or a disk is dead, `status` is unhealthy, and reports no loss. */
export async function checkNoticed({ world, operator, remedies }: Scene): Promise<void> {
  const off = world.hosts.filter((host) => !host.isOn && !host.isLost).map(({ name }) => name);
  if (off.length === 0 || world.running.length === 0) return;
  await world.time.sleep(world.blueprint.settings.cloud.memberTimeoutMs + 5000);
  const status = await operator.status();
  if (status === undefined) return;
  const seen = status.machines.map(({ name, state }) => `${name} ${state}`).join(', ');
  if (status.healthy) world.report('status', `${off} is off, but it says healthy, with ${seen}`);
  remedies.checkNoFalseAlarm(status);
  const lost = (await operator.verify(false))?.find(({ state }) => state === 'lost');
  if (lost !== undefined)
    world.report('verify', `a machine is only off, but ${lost.what} counts as lost`);
}

/** In a healthy cloud, `verify` finds nothing that cannot be read. */
export async function checkAgreement({ world, operator, random }: Scene): Promise<void> {
  const wrong = (await operator.verify(random.below(4) === 0))?.find(
    ({ state }) => state === 'lost',
  );
  if (wrong !== undefined) world.report('verify', `${wrong.what} counts as lost: ${wrong.cause}`);
}

/**
 * Clients fill the disks. Reads, deletions and a restart must then succeed, and deleting must make
 * room for new objects.
 */
export async function checkFullDisks({ world, remedies, random }: Scene, users: Users) {
  const { archive, client } = users;
  const { reserveBytes, logFileBytes } = world.blueprint.settings.storage;
  const drives = world.present.flatMap((host) => host.drives);
  const roomBytes =
    reserveBytes + Math.min(between(random, 2, 6) * logFileBytes, 20 * mib) + 4 * mib;
  world.disturb(`the disks have ${Math.round(roomBytes / mib)} MiB left`);
  const foreignBytes = new Map(drives.map((one) => [one, one.freeBytes - roomBytes]));
  for (const [drive, bytes] of foreignBytes) drive.foreignBytes = bytes;
  const [most, before] = [pick(random, [500_000, 900_000, 2_000_000]), archive.objects.length];
  const put = () => archive.put(client, Math.round(between(random, most / 3, most)), 'archive');
  for (let refusals = 0; refusals < 5 && archive.objects.length < before + 400;)
    if (!isOk(await put())) await world.time.sleep(++refusals * 100);
  const fail = (what: string) => world.report('full disk', what);
  const filling = archive.objects.slice(before).filter(({ state }) => state === 'stored');
  const deleteEvery = async (step: number) => {
    for (const object of filling.filter(({ state }, at) => state === 'stored' && at % step === 0)) {
      let response = await archive.delete(client, object);
      for (let attempt = 1; object.state !== 'deleted' && attempt < 6; attempt++) {
        await world.time.sleep(500 * 2 ** attempt);
        response = await archive.delete(client, object);
      }
      if (object.state !== 'deleted') return fail(`DELETE ${object.key}: ${describe(response)}`);
    }
  };
  // Another program may take the rest.
  if (random.below(3) === 0) for (const drive of drives) drive.foreignBytes += drive.freeBytes;
  await deleteEvery(7);
  await world.time.sleep(10_000);
  const host = pick(random, world.present);
  host.losePower();
  host.up();
  await remedies.restoreHealth(/is full|disk-full|is catching up|have no quorum/);
  await archive.settle(client, 0.1);
  await deleteEvery(1);
  for (const [drive, bytes] of foreignBytes) drive.foreignBytes = bytes;
  for (let attempt = 0; !isOk(await put()); attempt++) {
    if (attempt === 12)
      return fail(`after ${filling.length} deletions, a PUT gets ${describe(await put())}`);
    if (attempt % 2 === 1) await world.leap(60_000 * 4 ** (attempt / 2));
    await world.time.sleep(10_000);
  }
  for (const drive of drives) drive.foreignBytes = 0;
}

/** Lets `count` rounds of the slow jobs run, each after a leap. */
async function passRounds({ world, remedies }: Scene, count: number, leapMs: number) {
  for (let round = 0; round < count; round++) {
    await world.leap(leapMs);
    await world.time.sleep(8000);
    await remedies.restoreHealth();
  }
}

/** The bytes by kind of file, the largest first. */
function describeFiles(drives: readonly Drive[]): string {
  const kinds = new Map<string, number>();
  for (const [path, { chargedBytes }] of drives.flatMap(({ root }) => [...filesIn(root)])) {
    const kind = /\/(log|blobs|ballast)\//.exec(path)?.[1] ?? basename(path).replace(/\d+/g, 'N');
    kinds.set(kind, (kinds.get(kind) ?? 0) + chargedBytes);
  }
  const largest = [...kinds].sort(([, one], [, other]) => other - one).slice(0, 5);
  return largest.map(([kind, bytes]) => `${bytes} in ${kind}`).join(', ');
}

/** 128 MiB by default. Larger files buy speed with space, such as with zeroes ahead of a log. */
function fixedBytesOf({ settings: { storage } }: Blueprint): number {
  const defaults = settingsOf({});
  const factors = [
    storage.logFileBytes / defaults.storage.logFileBytes,
    storage.logAheadBytes / defaults.storage.logAheadBytes,
  ];
  return 128 * mib * Math.max(1, ...factors);
}

/** The bound of the manual: 1.25 r times the live bytes, plus 128 MiB for each machine. */
async function checkSpace({ world }: Scene, users: Users): Promise<void> {
  const drives = world.present.flatMap((host) => host.drives).filter(({ isDead }) => !isDead);
  const usedBytes = () => drives.reduce((sum, drive) => sum + drive.usedBytes, 0);
  const liveBytes = await users.liveBytes();
  // No code of a seed takes more than twice the bytes.
  const copies = Math.max(2, world.blueprint.settings.cloud.replicas);
  const bytesMax = 1.25 * copies * liveBytes + world.present.length * fixedBytesOf(world.blueprint);
  // Compaction counts its reviews, of which a leap has only one.
  for (let minutes = 0; usedBytes() > bytesMax; minutes++) {
    if (minutes === 10)
      return world.report('space', `${liveBytes} live bytes take ${describeFiles(drives)}`);
    await world.leap(57_000);
    await world.time.sleep(3000);
  }
}

/** Between the rounds of the slow jobs, a disk that holds only devices is not read or written. */
async function checkIdleness({ world }: Scene): Promise<void> {
  const drives = world.present.flatMap((host) => host.drives.slice(1));
  // Each change of the number of workers hands stores over, which writes to their indexes.
  if (drives.length === 0 || world.blueprint.settings.cloud.workerCycleMs > 0) return;
  // Jobs that are behind after the leaps need some rounds to catch up.
  for (let round = 0; round < 12; round++) {
    // A leap ends the members' leases, which is work.
    if (world.hosts.length === 1) await world.leap(600_000);
    for (const drive of drives) drive.lastUse = undefined;
    await world.time.sleep(15_000);
    if (drives.every(({ lastUse }) => lastUse === undefined)) return;
  }
  world.report('idleness', `the disks never rest: ${drives.flatMap((one) => one.lastUse ?? [])}`);
}

/** After a day without load, everything is readable, and the space is within its bound. */
export async function checkQuietDay(scene: Scene, users: Users): Promise<void> {
  const { world, operator, remedies } = scene;
  const { features, settings, hasDefaultLimits } = world.blueprint;
  world.note('A QUIET DAY');
  await remedies.restoreHealth();
  // Without NTP, nothing expires by the time for which a machine was off until it is confirmed.
  for (const host of world.running) await operator.attempt('clock-confirm', {}, host);
  await passRounds(scene, 1, dayMs);
  await checkSpace(scene, users);
  await users.settle(1);
  if (!hasDefaultLimits) return;
  for (const object of users.archive.overdue(3 * dayMs).slice(0, 10))
    if ((await users.client.insist(getOf(object))).status !== 404)
      world.report('space', `${getOf(object).path} has not expired`);
  if (!features.has('volumes') && !features.has('slow-scans')) await checkIdleness(scene);
  if (!features.has('emptying') || features.has('disaster')) return;
  if ((await users.deleteAll()) > 0) return;
  const { orphanGraceMs, orphanKeepMs } = settings.replicator;
  const blobs = async () =>
    (await operator.status())?.devices.reduce((sum, one) => sum + one.blobs, 0);
  for (let round = 0; (await blobs()) !== 0; round++) {
    // Collecting takes three passes, and with slow scans each lasts several rounds.
    if (round === (features.has('slow-scans') ? 30 : 10))
      return world.report('space', `${await blobs()} blobs outlive all objects and volumes`);
    await passRounds(scene, 1, orphanGraceMs + orphanKeepMs);
  }
}

/** More disks die than the cloud survives. `verify` then names exactly what cannot be read. */
export async function checkDisaster(scene: Scene, users: Users): Promise<void> {
  const { world, operator, remedies, random } = scene;
  const before = await remedies.restoreHealth();
  if (before === undefined) return;
  const own = world.present.flatMap((host) =>
    host.drives.slice(1).flatMap((drive) => {
      const devices = host.devicesOn(drive, before);
      return devices.length === 1 && !drive.isDead ? { host, drive, device: devices[0] ?? '' } : [];
    }),
  );
  if (own.length < 4) return;
  remedies.acceptsLoss = true;
  for (let count = 0; count < 3; count++)
    for (const { host, drive, device } of own.splice(random.below(own.length), 1)) {
      world.disturb(`DISASTER: ${device} on ${host.name} dies`);
      drive.isDead = true;
    }
  for (const object of users.archive.stored.slice(0, 30)) await users.client.s3(getOf(object));
  await operator.verify(true);
  await remedies.restoreHealth(/^Data is lost/);
  const findings = (await operator.verify(true)) ?? [];
  const lost = findings.filter(({ state, uploadId }) => state === 'lost' && uploadId === undefined);
  let unreadable = 0;
  for (const bucket of users.buckets) {
    if (!isOk(await users.client.insist({ method: 'HEAD', path: `/${bucket}` }))) continue;
    for (const { key, versionId, isMarker } of await users.client.list(bucket)) {
      if (isMarker) continue;
      const path = `/${bucket}/${key}?versionId=${versionId}`;
      const response = await users.client.s3({ method: 'GET', path });
      const isNamed = lost.some(
        (one) =>
          one.bucket === bucket && one.key === key && (one.versionId ?? 'null') === versionId,
      );
      const isWritten = (body: Buffer) =>
        users.volumes?.sourceBodies.get(`/${bucket}/${key}`)?.equals(body) ??
        users.contents.writeOf(body) !== undefined;
      if (isOk(response) && !isWritten(response.body))
        world.report('data', `${path} has other bytes than were written`);
      if (isOk(response) === isNamed && response.status !== 404)
        world.report(
          'verify',
          `${path} is ${isNamed ? '' : 'not '}named, and reads as ${describe(response)}`,
        );
      if (isNamed) unreadable += 1;
    }
  }
  await world.time.sleep(15_000);
  if (unreadable > 0 && (await operator.status())?.healthy === true)
    world.report('status', `${unreadable} objects are lost, but it says healthy`);
}
