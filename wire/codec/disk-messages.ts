/** The codec of `DiskStatus`. Field numbers are those of `proto/device.proto`. */
import type { DiskHealth, DiskStatus, Drive, SmartStatus } from '../disk-status.ts';
import type { Decoder } from './decoder.ts';
import type { Encoder } from './encoder.ts';

type Draft<T> = { -readonly [Name in keyof T]: T[Name] };

const healths: readonly DiskHealth[] = ['healthy', 'slow', 'hung', 'failing'];

/** Fields 3 to 8, with explicit presence. */
const smartNumbers = [
  'temperatureCelsius',
  'powerOnHours',
  'reallocatedSectors',
  'pendingSectors',
  'mediaErrors',
  'usedPercent',
] as const;

export function writeDisk(to: Encoder, field: number, disk: DiskStatus): void {
  const start = to.begin(field);
  to.string(1, disk.health);
  to.uint(2, disk.sinceUs);
  to.bool(3, disk.isSetAside);
  to.uint(4, disk.latencyUs);
  to.uint(5, disk.ioErrors);
  to.uint(6, disk.timeouts);
  if (disk.mountPoint !== undefined) to.string(7, disk.mountPoint);
  if (disk.fileSystem !== undefined) to.string(8, disk.fileSystem);
  if (disk.blockDevice !== undefined) to.string(9, disk.blockDevice);
  for (const drive of disk.drives) writeDrive(to, 10, drive);
  to.end(start);
}

function writeDrive(to: Encoder, field: number, drive: Drive): void {
  const start = to.begin(field);
  to.string(1, drive.path);
  if (drive.model !== undefined) to.string(2, drive.model);
  if (drive.serial !== undefined) to.string(3, drive.serial);
  if (drive.rotational !== undefined) to.element(4, Number(drive.rotational));
  if (drive.smart !== undefined) writeSmart(to, 5, drive.smart);
  to.end(start);
}

function writeSmart(to: Encoder, field: number, smart: SmartStatus): void {
  const start = to.begin(field);
  to.bool(1, smart.passed);
  to.uint(2, smart.checkedUs);
  smartNumbers.forEach((name, index) => {
    const value = smart[name];
    if (value !== undefined) to.element(index + 3, value);
  });
  to.end(start);
}

export function readDisk(from: Decoder): DiskStatus {
  const drives: Drive[] = [];
  const counts = { sinceUs: 0, latencyUs: 0, ioErrors: 0, timeouts: 0 };
  const disk: Draft<DiskStatus> = { health: 'healthy', isSetAside: false, ...counts, drives };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) disk.health = healthOf(from.string());
    else if (field === 2) disk.sinceUs = from.uint();
    else if (field === 3) disk.isSetAside = from.bool();
    else if (field === 4) disk.latencyUs = from.uint();
    else if (field === 5) disk.ioErrors = from.uint();
    else if (field === 6) disk.timeouts = from.uint();
    else if (field === 7) disk.mountPoint = from.string();
    else if (field === 8) disk.fileSystem = from.string();
    else if (field === 9) disk.blockDevice = from.string();
    else if (field === 10) drives.push(readDrive(from.message()));
    else from.skip();
  }
  return disk;
}

/** A later release may have more unhealthy states. */
const healthOf = (text: string): DiskHealth => healths.find((one) => one === text) ?? 'failing';

function readDrive(from: Decoder): Drive {
  const drive: Draft<Drive> = { path: '' };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) drive.path = from.string();
    else if (field === 2) drive.model = from.string();
    else if (field === 3) drive.serial = from.string();
    else if (field === 4) drive.rotational = from.bool();
    else if (field === 5) drive.smart = readSmart(from.message());
    else from.skip();
  }
  return drive;
}

function readSmart(from: Decoder): SmartStatus {
  const smart: Draft<SmartStatus> = { passed: false, checkedUs: 0 };
  for (let field = from.field(); field !== 0; field = from.field()) {
    const name = smartNumbers[field - 3];
    if (field === 1) smart.passed = from.bool();
    else if (field === 2) smart.checkedUs = from.uint();
    else if (name !== undefined) smart[name] = from.uint();
    else from.skip();
  }
  return smart;
}
