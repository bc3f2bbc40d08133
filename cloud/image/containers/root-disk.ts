/**
 * Builds the root disk of containers from an OCI, Docker or root file system archive
 * (docs/formats/container-disk.md).
 *
 *  1. The archive is unpacked into a scratch file system, whose size bounds it.
 *  2. The files are copied into a new ext4 file system of the size that they need.
 *
 * Every program that reads the archive or its files runs in a sandbox without network, devices or
 * host data. Invariant: only mkfs and the kernel write the disk's blocks, so a compute host can
 * mount it.
 */
import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Failure, isFailure } from '#common';
import { bubblewrap } from '#common/confinement/bubblewrap';
import { asJob } from '#common/confinement/cgroups';
import type { SparseBytes } from '#common/system/sparse';
import { runTool } from '#common/system/tools';
import { readSparse, toolLimits } from '#core/disk-files/qemu-img';
import type { ScratchJob } from '#core/disk-files/scratch-space';
import type { ImageSettings } from '#core/schemas/image/settings';

export interface RootDiskJob extends Omit<ScratchJob, 'close'> {
  readonly archive: AsyncIterable<Buffer>;
  readonly settings: Pick<
    ImageSettings,
    'containerBytesMax' | 'convertTimeoutMs' | 'convertMemoryBytesMax'
  >;
}

const unpack = `
mkdir archive tmp
tar -xf /archive -C archive --numeric-owner --xattrs --xattrs-include=security.capability --warning=none
if [ -f archive/manifest.json ] && [ ! -d archive/etc ]; then source=docker-archive:/archive; rm -rf archive
elif [ -f archive/oci-layout ]; then source=oci:archive
elif [ -f archive/metadata.yaml ] && [ -d archive/rootfs ]; then mv archive/rootfs rootfs
else mv archive rootfs; fi
if [ -n "\${source-}" ]; then
  skopeo --insecure-policy --tmpdir /work/tmp copy --quiet --dest-compress-format gzip --dest-compress-level 1 "$source" oci:layout:image
  rm -rf archive
  umoci --log error raw unpack --image layout:image rootfs
  umoci --log error raw runtime-config --image layout:image --rootfs rootfs config.json
fi
[ ! -L rootfs ] || { echo 'its rootfs is a symbolic link' >&2; exit 1; }
find rootfs \\( -type b -o -type c \\) -delete
rm -rf archive layout tmp`;

/** All mounts of the sandbox are nodev, so the device files of an archive are inert. */
const build = `
sandbox() {
  prlimit --data="$memoryBytes" --core=0 $bubblewrap --unshare-pid --unshare-net --unshare-ipc --unshare-uts --new-session --die-with-parent \\
    --cap-drop ALL $(printf ' --cap-add CAP_%s' CHOWN DAC_OVERRIDE FOWNER FSETID MKNOD SETFCAP) \\
    $(for path in /bin /lib /lib64 /usr/bin /usr/lib /usr/lib64; do echo --ro-bind-try $path $path; done) \\
    --proc /proc --remount-ro /proc --dev-bind /dev/null /dev/null --ro-bind archive /archive --bind work /work \\
    --bind-try disk/rootfs /target --remount-ro / --chdir /work "$@"
}
filesystem() {
  name=$1; truncate -s "$2" "$name.ext4"; shift 2
  mkfs.ext4 -q -b 4096 -m 0 -E lazy_itable_init=1,lazy_journal_init=1,nodiscard "$@" "$name.ext4"
  mkdir "$name"
  mount -t ext4 -o loop,nodev,nosuid,noexec,noinit_itable "$name.ext4" "$name"
}
umask 022
filesystem work "$bytesMax" -O ^has_journal
sandbox sh -euc "$unpack"
bytes=$(( ($(stat -f -c '%b - %f' work)) * 4096 + ($(stat -f -c '%c - %d' work)) * 16384 ))
filesystem disk $(( bytes * 5 / 4 / 1073741824 + 1 ))G -i 16384
mkdir disk/rootfs
sandbox cp -aT rootfs /target
sandbox sh -c '[ ! -f config.json ] || cat config.json' | head -c 262144 >disk/config.json
sync -f disk
umount disk`;

/** Mounts, loop devices and processes end with these namespaces, even if this process is killed. */
const contained = [
  'setpriv',
  '--pdeathsig=KILL',
  'unshare',
  '--mount-proc',
  '--pid',
  '--kill-child',
];

export async function buildRootDisk<T>(
  { folder, archive, settings, signal, bytesMax }: RootDiskJob,
  use: (sizeBytes: number, bytes: SparseBytes) => Promise<T>,
): Promise<T> {
  await writeFile(join(folder, 'archive'), archive, { signal });
  const env = {
    unpack,
    bubblewrap: bubblewrap().join(' '),
    bytesMax: String(Math.min(settings.containerBytesMax, bytesMax)),
    memoryBytes: String(settings.convertMemoryBytesMax),
  };
  await asJob(toolLimits(settings), (limited) =>
    runTool([...limited, ...contained, 'sh', '-euc', build], {
      cwd: folder,
      env,
      signal,
      timeoutMs: settings.convertTimeoutMs,
    }),
  ).catch((error: unknown) => {
    signal.throwIfAborted();
    throw isFailure(error) ? unpackFailure(error.sentence) : error;
  });
  const disk = join(folder, 'disk.ext4');
  const { size } = await stat(disk);
  return await use(size, readSparse(disk, size));
}

export const unpackFailure = (cause: string): Failure =>
  new Failure(
    'invalid',
    'conversion-failed',
    `The container image cannot be unpacked: ${cause}. Upload a tar archive of one image or root file system, or a smaller one if it ran out of space`,
  );
