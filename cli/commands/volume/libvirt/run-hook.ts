/**
 * What libvirt's events do to a guest's volumes. The hook must not call libvirt, and prints only
 * XML.
 *   - `migrate`: notes that the next `prepare` belongs to an incoming migration, and its source.
 *     Prints the guest's XML with this host's mark.
 *   - `prepare`: takes the volumes, and starts their links. A migration takes the volumes while its
 *     source still has them.
 *   - `started`: lets an incoming guest write to the volumes that it shares, and ends any other
 *     guest that shares a volume. libvirt also sends `migrate` when it only copies a definition.
 *   - `release`: stops the links, and gives the volumes back. This event follows a failed start
 *     too.
 */
import * as fs from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { Failure, ifThere, isFailure, retry, systemClock } from '#common';
import { disksIn, linksRoot } from './domain-xml.ts';
import { GuestVolume, withRemedy } from './guest-volume.ts';
import { type Host, openHost, requireHostLogin } from './host-login.ts';
import { markAfterHook, markIn, withMark } from './host-mark.ts';

/** libvirt sends `migrate` and `prepare` within one call. */
const migrationSecondsMax = 30;
/** About two minutes, for a cloud that boots together with this host. */
const patience = { clock: systemClock, firstMs: 1_000, maxMs: 10_000, attemptsMax: 20 };

const markerOf = (guest: string) => join(linksRoot, `${guest}.migration`);

export async function runHook(guest: string, event: string, xml: string): Promise<void> {
  const volumes = disksIn(xml).flatMap(({ plugged }) => (plugged ? new GuestVolume(plugged) : []));
  if (event === 'migrate') announce(guest, xml);
  else if (event === 'prepare') await prepare(guest, volumes);
  else if (event === 'started') {
    confirmMigration(guest, volumes);
    const { exportName } = requireHostLogin();
    if (markIn(xml) !== exportName) await markAfterHook(guest, exportName);
  } else if (event === 'release') await release(guest);
}

function announce(guest: string, xml: string): void {
  const source = markIn(xml);
  fs.mkdirSync(linksRoot, { recursive: true });
  fs.writeFileSync(markerOf(guest), [uptime(), ...(source ? [source] : [])].join(' '));
  if (source !== undefined) process.stdout.write(withMark(xml, requireHostLogin().exportName));
}

async function prepare(guest: string, volumes: readonly GuestVolume[]): Promise<void> {
  const [announced, source] =
    ifThere(() => fs.readFileSync(markerOf(guest), 'utf8'))?.split(' ') ?? [];
  fs.rmSync(markerOf(guest), { force: true });
  const isMigration = uptime() - Number(announced) < migrationSecondsMax;
  const isRetryable = (error: unknown) =>
    !isMigration && (isFailure(error, 'unreachable') || isFailure(error, 'busy'));
  const host = await retry({ ...patience, isRetryable }, openHost);
  if (!isMigration) for (const volume of volumes) await refuseRunningElsewhere(host, volume);
  for (const volume of volumes)
    await retry({ ...patience, isRetryable }, () =>
      volume.start(host, guest, isMigration ? { source } : undefined),
    ).catch((error: unknown) => {
      // A forced take would give the volume to a guest that has missed its successor's writes.
      throw isMigration ? error : withRemedy(error, volume.id);
    });
}

/** The take decides. This keeps a start that will fail from taking the guest's other disks. */
async function refuseRunningElsewhere({ cloud, exportName }: Host, volume: GuestVolume) {
  const { id, name, multiattach } = await cloud.get(volume.id);
  const holders = multiattach ? [] : await cloud.api.holdersOf(id);
  const other = holders.find(({ attachment, connected }) => connected && attachment !== exportName);
  if (other === undefined) return;
  const message = `The host ${other.host || other.attachment} has volume ${name || id}, and is connected. Stop or migrate its guest`;
  throw withRemedy(new Failure('conflict', 'http-409', message), id);
}

function confirmMigration(guest: string, volumes: readonly GuestVolume[]): void {
  if (!volumes.some(({ isShared }) => isShared)) return;
  const pid = Number.parseInt(fs.readFileSync(`/run/libvirt/qemu/${guest}.pid`, 'utf8'), 10);
  if (!fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').includes('-incoming')) {
    const message = `Another host has the volumes of ${guest}, whose definition has just been migrated. Start it again`;
    throw new Failure('conflict', 'volume-in-use', message);
  }
  for (const volume of volumes) volume.allowWrites();
}

/** Also releases the volumes that were plugged into the running guest, or detached from it. */
async function release(guest: string): Promise<void> {
  const volumes = GuestVolume.all().filter((one) => one.guest === guest);
  for (const volume of volumes) await volume.stop();
  if (volumes.length === 0) return;
  const host = await openHost();
  for (const volume of volumes) await volume.giveBack(host);
}
