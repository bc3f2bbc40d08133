/** Disks that change places while their machines are off, and machines that are reinstalled. */
import type { Random } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import { writeFolderFromDisks } from '#server/start/returning-folder';
import type { Drive } from './machine/drive.ts';
import { type Host, portBase } from './machine/host.ts';
import type { Scene } from './scene.ts';

interface Bay {
  readonly host: Host;
  readonly path: string;
}

const driveIn = ({ host, path }: Bay): Drive => host.system.driveOf(path);

/** Empty unless each of the machine's devices has a working drive of its own. */
function baysOf(host: Host, status: CloudStatus): Bay[] {
  const bays = [...host.system.mounts].flatMap(([path, drive]) =>
    host.devicesOn(drive, status).length === 0 ? [] : { host, path },
  );
  const isPlain = (bay: Bay) =>
    !driveIn(bay).isDead && !driveIn(bay).isDamaged && driveIn(bay).root.entries.has('device.json');
  return bays.every(isPlain) ? bays : [];
}

function shuffle(bays: readonly Bay[], random: Random): void {
  const drives = bays.map(driveIn);
  for (const { host, path } of bays)
    for (const drive of drives.splice(random.below(drives.length), 1))
      host.system.mount(path, drive);
}

/** Within one machine, or among several. */
export function swapDisks({ world, random }: Scene, hosts: readonly Host[], status: CloudStatus) {
  for (const host of hosts) host.losePower();
  shuffle(
    hosts.flatMap((host) => baysOf(host, status)),
    random,
  );
  world.note(`the disks of ${hosts.map(({ name }) => name)} are shuffled`);
  for (const host of hosts) host.up();
}

/** If all are reinstalled, their disks are shuffled too, and one of them may be missing. */
export async function reinstall(scene: Scene, hosts: readonly Host[], status: CloudStatus) {
  const { world, operator, random } = scene;
  const bays = hosts.flatMap((host) => baysOf(host, status));
  const [first] = hosts;
  if (first === undefined || hosts.some((host) => !bays.some((bay) => bay.host === host))) return;
  const masterKey = await first.command(({ files, path }) =>
    files.readFileSync(path('secrets', 'salt'), 'utf8'),
  );
  const isAll = hosts.length === world.present.length;
  const [missing] = isAll && random.below(2) === 0 ? await expendable(scene, bays, status) : [];
  for (const host of hosts) host.losePower();
  shuffle(bays, random);
  if (missing !== undefined) missing.isDead = true;
  for (const host of hosts) {
    host.reinstall();
    host.devices = bays.flatMap((bay) =>
      bay.host === host && !driveIn(bay).isDead ? bay.path : [],
    );
    world.note(`${host.name} is reinstalled, and has ${host.devices}`);
  }
  if (isAll) {
    const choice = { devices: first.devices, host: first.address, portBase };
    await first.command((folder) => writeFolderFromDisks(folder, masterKey.trim(), choice));
    first.up();
  }
  for (const host of hosts.slice(Number(isAll))) {
    const { token } = await operator.must('member-invite', {}, isAll ? first : undefined);
    await host.join(token);
    host.up();
  }
}

/** Each machine must bring a disk. */
async function expendable({ operator }: Scene, bays: readonly Bay[], status: CloudStatus) {
  const [bay] = bays;
  if (
    bay === undefined ||
    [...Map.groupBy(bays, ({ host }) => host).values()].some(({ length }) => length < 2)
  )
    return [];
  const [name = ''] = bay.host.devicesOn(driveIn(bay), status);
  const forecast = await operator.attempt('forecast-loss', { of: 'device', name });
  return forecast?.survives === true ? [driveIn(bay)] : [];
}
