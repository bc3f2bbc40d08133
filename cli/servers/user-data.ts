/** What a new guest is told to do at its first boot. */
import { readSmallFile } from '#common/documents/operator-file';
import { Failure } from '#common/failure';
import { decodeText } from '#common/text';

/** Nova takes 65,535 characters of base64. */
const bytesMax = 49_149;

/** cloud-init ignores text that starts otherwise, even with a byte order mark. */
const knownStart =
  /^(#!|#cloud-|#include|#part-handler|## *template:|content-type:|mime-version:)/i;

export function readUserData(path: string): Buffer {
  const refusal = (why: string) => new Failure('invalid', 'bad-user-data', `${path} ${why}`);
  let bytes = readSmallFile(path);
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) {
    const text = decodeText(bytes, path, { lineEnds: 'lf' }).trimStart();
    if (!knownStart.test(text))
      throw refusal('would be ignored by cloud-init. Begin it with #cloud-config or #!/bin/sh');
    bytes = Buffer.from(text);
  }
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
