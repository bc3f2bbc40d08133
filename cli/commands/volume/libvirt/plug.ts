/** `pileus volume plug`, `unplug` and `take`. They use the hook's login. */
import { Failure } from '#common/failure';
import { print } from '../../options.ts';
import { diskElement, disksIn, type GuestDisk } from './domain-xml.ts';
import { exportPrefix, GuestVolume } from './guest-volume.ts';
import { openHost } from './host-login.ts';
import { markArguments } from './host-mark.ts';
import { virsh, virshWithXml } from './virsh.ts';

const refusal = (message: string) => new Failure('conflict', 'bad-arguments', message);

async function describeGuest(guest: string) {
  const [present, stored, info] = [
    await virsh('dumpxml', '--domain', guest),
    await virsh('dumpxml', '--inactive', '--security-info', '--domain', guest),
    await virsh('dominfo', '--domain', guest),
  ];
  const isRunning = /^Id: +\d/m.test(info);
  const isPersistent = /^Persistent: +yes/m.test(info);
  return {
    name: /^Name: +(.*)/m.exec(info)?.[1] ?? guest,
    stored,
    isRunning,
    hasSavedState: /^Managed save: +yes/m.test(info),
    scopes: [
      ...(isRunning ? [{ flag: '--live', disks: disksIn(present) }] : []),
      ...(isPersistent ? [{ flag: '--config', disks: disksIn(stored) }] : []),
    ],
  };
}

export async function plugVolume(
  reference: string,
  domain: string,
  { replace }: { replace?: string },
) {
  const host = await openHost();
  const volume = new GuestVolume((await host.cloud.get(reference)).id);
  const guest = await describeGuest(domain);
  const disks = guest.scopes.flatMap((scope) => scope.disks);
  const present = disks.find(({ plugged }) => plugged === volume.id);
  if (present !== undefined)
    return print(`${reference} is already ${present.target} of ${guest.name}.`);
  const replaced = disks.find(({ target }) => target === replace);
  if (replace !== undefined && replaced === undefined)
    throw refusal(
      `The guest ${domain} has no disk ${replace}. List its disks with: virsh domblklist ${domain}`,
    );
  if (guest.hasSavedState || (replaced !== undefined && guest.isRunning))
    throw refusal(
      `The guest ${domain} is ${guest.isRunning ? 'running' : 'saved'}. Shut it down first`,
    );
  // From now on the volume is in use, and cannot be deleted.
  await host.cloud.api.ensureExport(volume.id, { name: host.exportName, tls: true });
  const place = replaced ?? { target: freeTarget(disks) };
  const xml = diskElement(volume.id, place);
  if (replaced !== undefined)
    await virshWithXml(
      ['define'],
      guest.stored.replace(replaced.xml, () => xml),
    );
  else
    try {
      if (guest.isRunning) {
        await virsh(...markArguments(domain, host.exportName));
        await volume.start(host, guest.name);
      }
      await virshWithXml(
        ['attach-device', '--domain', domain, ...guest.scopes.map(({ flag }) => flag)],
        xml,
      );
    } catch (error) {
      if (volume.guest === guest.name) await volume.stop().then(() => volume.giveBack(host));
      throw error;
    }
  print(`${reference} is ${place.target} of ${guest.name}.`);
}

function freeTarget(disks: readonly GuestDisk[]): string {
  const names = [...'abcdefghijklmnopqrstuvwxyz'].map((letter) => `vd${letter}`);
  const free = names.find((name) => disks.every(({ target }) => target !== name));
  if (free !== undefined) return free;
  throw refusal('The guest has the disks vda to vdz. Remove one');
}

export async function unplugVolume(reference: string, domain: string): Promise<void> {
  const host = await openHost();
  const { api } = host.cloud;
  const volume = new GuestVolume((await host.cloud.get(reference)).id);
  const diskIn = (disks: readonly GuestDisk[]) =>
    disks.find(({ plugged }) => plugged === volume.id);
  const guest = await describeGuest(domain);
  volume.refuseOtherGuest(guest.name);
  for (const { flag, disks } of guest.scopes) {
    const disk = diskIn(disks);
    if (disk !== undefined)
      await virsh('detach-disk', '--domain', domain, '--target', disk.target, flag);
  }
  // libvirt waits only a few seconds for the guest to release the disk.
  if ((await describeGuest(domain)).scopes.some(({ disks }) => diskIn(disks)))
    throw refusal(
      `The guest ${domain} still uses ${reference}. Unmount it there, and repeat this command`,
    );
  await volume.stop();
  const holders = (await api.holdersOf(volume.id)).map(({ attachment }) => attachment);
  for (const { id, name } of await api.exportsOf(volume.id))
    if (name === host.exportName || (name.startsWith(exportPrefix) && !holders.includes(name)))
      await api.deleteExport(volume.id, id);
  print(`${reference} is no disk of ${guest.name}.`);
}

export async function takeVolumes(
  references: readonly string[],
  { force = false }: { force?: boolean },
) {
  const host = await openHost();
  const volumes: GuestVolume[] = [];
  for (const reference of references)
    volumes.push(new GuestVolume((await host.cloud.get(reference)).id));
  for (const volume of volumes) volume.refuseOtherGuest();
  for (const volume of volumes) await volume.take(host, { force: force || 'idle' });
  print(`This host has ${references.join(', ')}. No other host can write with an earlier secret.`);
}
