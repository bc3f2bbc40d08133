/**
 * A container's disks. The host mounts only the root disk, whose blocks no user can write. Any
 * other disk is a FUSE file in the container. It gets no loop device, which udev and the kernel
 * would scan for partitions and file systems.
 */
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { type Clock, Failure, ifThere, messageOf } from '#common';
import { NbdFile } from '#common/system/nbd-file';
import { findProcess } from '#common/system/processes';
import { runScript } from '#common/system/tools';
import type { Diagnostics, GuestDisk } from '../driver.ts';
import type { Container } from './layout.ts';

export const flushMs = 300_000;

export const diskFile = (container: Container, diskId: string, clock: Clock): NbdFile =>
  new NbdFile(container.path('nbd', diskId), clock);

export const diskFiles = (container: Container, clock: Clock): NbdFile[] =>
  (ifThere(() => fs.readdirSync(container.path('nbd'))) ?? []).map((id) =>
    diskFile(container, id, clock),
  );

/** An interrupted resize marks the file system as having errors, so the next start repairs it. */
const mountScript = `
mkdir disk mapped volumes
mount -t tmpfs -o size=4k,mode=755 --make-shared volumes volumes
header=$(dumpe2fs -h "$file" 2>/dev/null)
blocks=$(echo "$header" | sed -n 's/^Block count: *//p')
if [ $((blocks * 4096)) -lt "$(stat -c %s "$file")" ] || echo "$header" | grep -q '^Filesystem state:.*errors'; then
  e2fsck -y "$file" >&2 || [ $? = 1 ]
  resize2fs -f "$file" >&2
fi
mount -t ext4 -o loop,nodev,discard,noinit_itable,errors=remount-ro "$file" disk
findmnt -no SOURCE "$PWD/disk" >loop
read -r loop <loop
losetup --direct-io=on "$loop"
cat "/sys/block/\${loop##*/}/stat" >loop-stat
cat disk/config.json`;

/** Grows the file system to fit. Returns the image's configuration, if it is an application. */
export async function mountRoot(
  container: Container,
  disk: GuestDisk,
  clock: Clock,
): Promise<string> {
  const file = diskFile(container, disk.id, clock);
  await file.open(disk);
  return await runScript(mountScript, {
    cwd: container.path(),
    env: { file: file.path },
    timeoutMs: flushMs,
  });
}

/** The container controls its `/dev`, so this runs as its root, in a directory that it owns. */
const inDev = `nsenter --user --target "$pid" --wd="/proc/$pid/root/dev/." sh -c '[ -O . ] && exec "$@"' dev`;

const attachScript = `
mountpoint -q "volumes/$device" || { touch "volumes/$device"; mount --bind "$file" "volumes/$device"; }
${inDev} ln -sfT "volumes/$device" "$device"`;

const detachScript = `
if mountpoint -q "volumes/$device"; then sync "$file"; umount "volumes/$device"; fi
rm -f "volumes/$device"
${inDev} rm -f "$device"`;

const optionsFor = (container: Container, { device }: GuestDisk, file: NbdFile) => ({
  cwd: container.path(),
  env: {
    device: basename(device),
    file: file.path,
    pid: String(findProcess(container.path('init'))),
  },
});

export async function attachVolume(
  container: Container,
  disk: GuestDisk,
  clock: Clock,
): Promise<void> {
  const file = diskFile(container, disk.id, clock);
  await file.open(disk);
  await runScript(attachScript, optionsFor(container, disk, file));
}

/** Flushes the volume and takes it out of the container. Its file stays open. */
export async function withdrawVolume(
  container: Container,
  disk: GuestDisk,
  clock: Clock,
): Promise<void> {
  try {
    await runScript(detachScript, optionsFor(container, disk, diskFile(container, disk.id, clock)));
  } catch (error) {
    throw new Failure(
      'busy',
      'device-busy',
      `Server ${container.id} did not release /dev/${disk.device} (${messageOf(error)}). Close it in the container and retry`,
      { cause: error },
    );
  }
}

/** The fields are those of the kernel's Documentation/block/stat.rst. */
export function rootStatistics(container: Container): Diagnostics['disks'][number] {
  const loop = basename(fs.readFileSync(container.path('loop'), 'utf8').trim());
  const fields = fs.readFileSync(`/sys/block/${loop}/stat`, 'utf8').trim().split(/\s+/);
  // A loop device keeps its counters from one user to the next.
  const before = fs.readFileSync(container.path('loop-stat'), 'utf8').trim().split(/\s+/);
  const count = (at: number): number => Number(fields[at]) - Number(before[at]);
  return {
    readRequests: count(0),
    readBytes: count(2) * 512,
    writeRequests: count(4),
    writeBytes: count(6) * 512,
    errors: Number(fs.readFileSync(`/sys/fs/ext4/${loop}/errors_count`, 'utf8')),
  };
}
