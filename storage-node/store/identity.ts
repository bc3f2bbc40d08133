/** `device.json`: the device and cluster that a folder belongs to, and its format version. */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  crc32c,
  type Disk,
  Failure,
  joinPath,
  KeyedLocks,
  type Random,
  randomHex,
  readWhole,
  replaceWhole,
} from '#common';
import type { Version } from '#wire';
import { refusalOf } from '../failures.ts';
import { asDeviceFailure } from '../space/space.ts';

const firstFormat = 1;
/** Adds row versions with an epoch to the log and the index. */
const epochsFormat = 2;
/** Adds `slices.json`. */
export const deviceFormat = 3;

const DeviceFile = Type.Object({
  format: Type.Enum([firstFormat, epochsFormat, deviceFormat]),
  device: Type.String({ pattern: '^[0-9a-f]{32}$' }),
  cluster: Type.Optional(Type.String()),
  mark: Type.Optional(Type.String()),
});
const NewerFile = Type.Object({ format: Type.Integer({ exclusiveMinimum: deviceFormat }) });

export interface DeviceIdentity {
  /** The format at the time when the device was opened. */
  readonly format: number;
  /** 32 hexadecimal digits. */
  readonly device: string;
  /** The cluster's ID, or empty if none was given. */
  readonly cluster: string;
  /** Distinguishes a disk from its replacement. Empty if none was given. */
  readonly mark: string;
}

export interface ExpectedIdentity {
  readonly device?: string;
  readonly cluster?: string;
  /** A disk with another mark has been replaced, so its data is stale. */
  readonly mark?: string;
}

export async function ensureIdentity(
  disk: Disk,
  folder: string,
  how: {
    readonly expected: ExpectedIdentity;
    readonly random: Random;
    readonly newMark?: string | undefined;
  },
): Promise<DeviceIdentity> {
  const path = joinPath(folder, 'device.json');
  const { expected, random } = how;
  if (!(await disk.exists(path))) {
    const device = expected.device ?? randomHex(random, 16);
    const identity = {
      format: firstFormat,
      device,
      cluster: expected.cluster ?? '',
      mark: how.newMark ?? '',
    };
    await writeIdentity(disk, folder, identity);
    return identity;
  }
  const identity = parseIdentity(path, await readWhole(disk, path, 64 * 1024));
  refuseOther(path, 'device', identity.device, expected.device);
  if (identity.cluster !== '') refuseOther(path, 'cluster', identity.cluster, expected.cluster);
  if (expected.mark !== undefined && identity.mark !== expected.mark) {
    const message =
      'This disk was replaced and its data is stale. See docs/operator/disks.md before reusing it';
    throw new Failure('conflict', 'older-disk', message, { facts: { path } });
  }
  return identity;
}

/** Undefined if the folder holds no device. */
export async function findIdentity(
  disk: Disk,
  folder: string,
): Promise<DeviceIdentity | undefined> {
  const path = joinPath(folder, 'device.json');
  if (!(await disk.exists(path))) return undefined;
  return parseIdentity(path, await readWhole(disk, path, 64 * 1024));
}

/** The initial CRC value of this device's record headers. */
export function seedOf(identity: DeviceIdentity): number {
  return crc32c(Buffer.from(`pileus device ${identity.device}`));
}

async function writeIdentity(
  disk: Disk,
  folder: string,
  { mark, ...named }: DeviceIdentity,
): Promise<void> {
  const text = JSON.stringify({ ...named, ...(mark === '' ? {} : { mark }) }, undefined, 2);
  await replaceWhole(disk, joinPath(folder, 'device.json'), Buffer.from(`${text}\n`));
}

/** Raises the format before the first row epoch, so that older releases refuse the device. */
export class DeviceFormat {
  private readonly write: () => Promise<void>;
  private hasEpochs: boolean;
  private upgrading: Promise<void> | undefined;

  constructor(disk: Disk, folder: string, identity: DeviceIdentity) {
    this.hasEpochs = identity.format >= epochsFormat;
    this.write = async () => {
      await raiseFormat(disk, folder, { ...identity, format: epochsFormat });
      this.hasEpochs = true;
    };
  }

  allows({ epoch }: Version): boolean {
    return this.hasEpochs || epoch === undefined;
  }

  upgrade(): Promise<void> {
    this.upgrading ??= this.write()
      .catch((error: unknown) => Promise.reject(asDeviceFailure(error)))
      .finally(() => {
        this.upgrading = undefined;
      });
    return this.upgrading;
  }
}

/** The first epoch and the first slice may raise the format concurrently. */
const raising = new WeakMap<Disk, KeyedLocks>();

/** Never lowers the format. */
export function raiseFormat(disk: Disk, folder: string, raised: DeviceIdentity): Promise<void> {
  const locks = raising.get(disk) ?? new KeyedLocks();
  raising.set(disk, locks);
  return locks.within(folder, async () => {
    // An unmounted disk leaves an empty folder, which must not get this identity.
    const stored = await findOwn(disk, folder, raised);
    if (stored === undefined) throw refusalOf('failed');
    if (stored.format < raised.format) await writeIdentity(disk, folder, raised);
    // An earlier attempt may have failed after its rename.
    else await disk.syncDirectory(folder);
  });
}

export async function hasIdentity(
  disk: Disk,
  folder: string,
  own: DeviceIdentity,
): Promise<boolean> {
  return (await findOwn(disk, folder, own)) !== undefined;
}

async function findOwn(
  disk: Disk,
  folder: string,
  own: DeviceIdentity,
): Promise<DeviceIdentity | undefined> {
  const path = joinPath(folder, 'device.json');
  if (!(await disk.exists(path))) return undefined;
  const stored = parseIdentity(path, await readWhole(disk, path, 64 * 1024));
  return stored.device === own.device && stored.mark === own.mark ? stored : undefined;
}

function refuseOther(path: string, what: string, found: string, expected?: string): void {
  if (expected === undefined || expected === found) return;
  const message = `The folder belongs to another ${what}. Check which disk is mounted there`;
  throw new Failure('conflict', 'other-device', message, { facts: { path, found, expected } });
}

function parseIdentity(path: string, bytes: Buffer): DeviceIdentity {
  const unreadable = (cause?: unknown) =>
    new Failure(
      'corrupt',
      'device-file-corrupt',
      'device.json is corrupt. Replace the device (docs/operator/disks.md)',
      {
        facts: { path },
        cause,
      },
    );
  let parsed: unknown;
  try {
    parsed = JSON.parse(bytes.toString());
  } catch (error) {
    throw unreadable(error);
  }
  if (Value.Check(NewerFile, parsed)) {
    const message = 'The device was written by a newer version. Upgrade this node';
    throw new Failure('invalid', 'newer-format', message, {
      facts: { path, format: parsed.format, known: deviceFormat },
    });
  }
  if (!Value.Check(DeviceFile, parsed)) throw unreadable();
  const { format, device, cluster = '', mark = '' } = parsed;
  return { format, device, cluster, mark };
}
