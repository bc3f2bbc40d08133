/** The file system on an export's device. Every step can be repeated after a kill. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../clock.ts';
import { Failure } from '../failure.ts';
import { runTool, tryTool } from '../system/tools.ts';
import { type ExportDevice, waiting } from './export-device.ts';

export interface MountTerms {
  readonly type: string;
  readonly readOnly: boolean;
  /** For mount(8). They override the defaults. */
  readonly options?: string | undefined;
}

/**
 * A volume moves between hosts, whose kernels may be older than these tools, so it gets only
 * features that Linux 5.10 mounts. It has no data and reads as zeros, so nothing is cleared.
 */
const formatters = {
  ext4: async () => [
    ...['mkfs.ext4', '-qF', '-m', '0', '-O', `none,${ext4Features.join()}`],
    ...['-E', 'nodiscard,lazy_itable_init=1,lazy_journal_init=1'],
  ],
  xfs: async () => {
    // The formatter refuses a feature that it does not know, even to turn it off.
    const { stderr: usage } = await tryTool(['mkfs.xfs']);
    const known = Object.entries(laterXfsFeatures).filter(([name]) => usage.includes(`${name}=`));
    return ['mkfs.xfs', '-qfK', ...known.flatMap(([name, section]) => [section, `${name}=0`])];
  },
} as const;
const ext4Features = [
  ...['has_journal', 'ext_attr', 'resize_inode', 'dir_index', 'filetype', 'extent', '64bit'],
  ...['flex_bg', 'sparse_super', 'large_file', 'huge_file', 'dir_nlink', 'extra_isize'],
  'metadata_csum',
];
const laterXfsFeatures = { nrext64: '-i', exchange: '-i', parent: '-n', metadir: '-m' } as const;
const writeMs = 30_000;

/** Returns the type of the file system that the device has, which may differ from `wanted`. */
export async function ensureFileSystem(
  device: ExportDevice,
  wanted: keyof typeof formatters = 'ext4',
  { mayFormat = true } = {},
): Promise<{ readonly type: string; readonly isNew: boolean }> {
  // The marker exists from the proof that the volume is empty until the file system is complete.
  const marker = join(device.folder, 'formatting');
  if (!mayFormat || !fs.existsSync(marker)) {
    const type = await probe(device, 'TYPE');
    if (type !== '') return { type, isNew: false };
    await requireUnwritten(device);
    const message = 'The volume is empty, although it has been used. Check what erased it';
    if (!mayFormat) throw new Failure('conflict', 'no-file-system', message);
  }
  // The lock waits for a formatter whose caller was killed.
  const format = ['flock', marker, ...(await formatters[wanted]()), device.attached];
  await runTool([...device.besideDaemons, ...format], waiting);
  fs.rmSync(marker);
  return { type: wanted, isNew: true };
}

/**
 * Makes the repairs that are safe without an operator, as a boot does. The kernel does not grow an
 * ext4 that has recorded an error. Returns what is left to repair. The device must not be mounted.
 */
export async function checkFileSystem(device: ExportDevice, type: string) {
  if (!isExt(type)) return undefined;
  const { status, stdout, failure } = await tryTool(['e2fsck', '-p', device.attached], waiting);
  // The exit statuses 1 and 2 report corrected errors, and 4 reports uncorrected errors.
  if (failure !== undefined && (status === undefined || status >= 8)) throw failure;
  return Number(status) >= 4 ? stdout.trim().split('\n').slice(-5).join(' ') : undefined;
}

export async function mountFileSystem(device: ExportDevice, folder: string, terms: MountTerms) {
  const { type, readOnly } = terms;
  if (mountedDevice(folder) === device.attached) return;
  const options = [
    ...[readOnly ? 'ro' : 'rw', 'nodev', 'nosuid', '_netdev'],
    ...(isExt(type) ? ['errors=remount-ro'] : []),
    // A snapshot or clone has the UUID of its source.
    ...(type === 'xfs' ? ['nouuid'] : []),
    ...(terms.options ? [terms.options] : []),
  ];
  await runTool(['mount', '-t', type, '-o', options.join(), device.attached, folder], waiting);
}

export const mountedDevice = (folder: string): string | undefined => mountOn(folder)?.device;

export const hasMountOption = (folder: string, option: string): boolean =>
  mountOn(folder)?.options?.split(',').includes(option) === true;

/** The kernel mounts these types read-only, whatever the options say. */
export const hasReadOnlyType = (folder: string): boolean =>
  ['squashfs', 'erofs', 'iso9660', 'cramfs', 'romfs'].includes(mountOn(folder)?.type ?? '');

/**
 * A file system stays in the mount table, often as `rw`, after it has failed. With `isPatient` it
 * waits for the cloud without a limit.
 */
export async function requireWritable(
  device: ExportDevice,
  folder: string,
  { isPatient = false } = {},
): Promise<void> {
  const refusal = (kind: 'busy' | 'conflict', cause: string) =>
    new Failure(kind, 'mount-unwritable', `The mount on ${folder} cannot be written: ${cause}`);
  if (device.isDead) throw refusal('conflict', `${device.problem}`);
  // Only an access time changes. The clone of a share has an immutable root, with `files` in it.
  const touch = 'touch -ac "$0" || { [ -d "$0/files" ] && touch -ac "$0/files"; } || exit';
  const write = ['sh', '-ec', `${touch}; sync "$0"`, folder];
  // A tool that waits for the device cannot be killed, and must not keep this process alive.
  const writing = tryTool(write, { ...waiting, isBackground: !isPatient });
  const ended = new AbortController();
  const late = () => systemClock.sleep(writeMs, ended.signal).then(() => undefined);
  const outcome = isPatient ? writing : Promise.race([writing, late()]);
  const result = await outcome.finally(() => ended.abort());
  if (result === undefined) throw refusal('busy', device.problem ?? 'the cloud does not answer');
  if (result.failure !== undefined)
    throw refusal('conflict', device.problem ?? result.failure.message);
}

/** Makes a mounted file system fill its device. */
export async function growFileSystem(device: ExportDevice, folder: string): Promise<void> {
  const { type = '', device: mounted } = mountOn(folder) ?? {};
  if (mounted !== device.attached)
    throw new Failure('missing', 'not-mounted', `The volume is not mounted on ${folder}. Mount it`);
  if (isExt(type)) await runTool(['resize2fs', mounted], waiting);
  else if (type === 'xfs') await runTool(['xfs_growfs', '-d', folder], waiting);
}

const isExt = (type: string): boolean => /^ext[234]$/.test(type);

/** Reads the mount table, because a look at the folder could wait for the cloud. */
function mountOn(folder: string) {
  const escaped = folder.replace(
    /[ \t\n\\]/g,
    (one) => `\\${one.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  const lines = fs.readFileSync('/proc/self/mounts', 'utf8').split('\n');
  const words = lines.map((line) => line.split(' ')).findLast((one) => one[1] === escaped);
  return words && { device: words[0], type: words[2], options: words[3] };
}

/** Invariant: only the server's block status allows formatting, and never a failed probe. */
async function requireUnwritten(device: ExportDevice): Promise<void> {
  const isUnwritten = await device.isUnwritten();
  if (isUnwritten && !device.isReadOnly) return;
  const message = isUnwritten
    ? 'The volume is empty, and a read-only mount cannot format it. Check the snapshot'
    : (await probe(device, 'PTTYPE')) === ''
      ? 'The volume has data but no recognized file system, so it was not formatted. Check that it is the right volume, or create a new one'
      : 'The volume has a partition table. Choose a partition with --partition';
  throw new Failure('conflict', 'no-file-system', message);
}

/** Empty if `blkid` finds nothing. */
async function probe({ attached }: ExportDevice, tag: 'TYPE' | 'PTTYPE'): Promise<string> {
  const command = ['blkid', '--probe', '--output=value', `--match-tag=${tag}`, attached];
  const { stdout, status, failure } = await tryTool(command, waiting);
  if (failure !== undefined && status !== 2) throw failure;
  return stdout.trim();
}
