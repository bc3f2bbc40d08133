/** What a new guest is told to do at its first boot. */
import { readSmallFile } from '#common/documents/operator-file';
import { Failure } from '#common/failure';
import { cloudInitStart, findUserDataProblem, isGzip } from '#common/input/cloud-config';
import { decodeText } from '#common/text';

/** Nova takes 65,535 characters of base64. */
const bytesMax = 49_149;

export function readUserData(path: string): Buffer {
  const refusal = (why: string) => new Failure('invalid', 'bad-user-data', `${path} ${why}`);
  let bytes = readSmallFile(path);
  if (!isGzip(bytes)) {
    const text = decodeText(bytes, path, { lineEnds: 'lf' }).trimStart();
    if (!cloudInitStart.test(text))
      throw refusal('would be ignored by cloud-init. Begin it with #cloud-config or #!/bin/sh');
    bytes = Buffer.from(text);
  }
  const problem = findUserDataProblem(bytes);
  if (problem !== undefined) throw refusal(`would not be applied by cloud-init: ${problem}`);
  if (bytes.length <= bytesMax) return bytes;
  throw refusal(`is larger than ${bytesMax} bytes, the limit of user data. Compress it with gzip`);
}

/**
 * A rebuild runs this again, so it formats only a disk whose first and last MiB are zero.
 * cloud-init's `fs_setup` would trust blkid, which also finds nothing after a read error.
 */
const mountVolume = `#cloud-config
bootcmd:
  - - cloud-init-per
    - instance
    - pileus-volume
    - sh
    - -ec
    - |
      for at in 0 $(($(blockdev --getsize64 /dev/vdb) - 1048576)); do
        cmp -s -n 1048576 /dev/vdb /dev/zero $at || exit 0
      done
      mkfs.ext4 -q -L pileus-data /dev/vdb
mounts:
  - [/dev/vdb, /mnt/vdb, auto, "defaults,nofail"]
`;

/** The user's own data decides what becomes of the volume. `pileus-guest` reads the metadata. */
export function guestSetupOf(userData: Buffer | undefined, hasVolume: boolean) {
  const mounts = hasVolume && userData === undefined;
  return {
    metadata: mounts ? { 'pileus-disks': 'format' } : {},
    user_data: (mounts ? Buffer.from(mountVolume) : userData)?.toString('base64'),
  };
}
