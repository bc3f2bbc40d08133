/** The cluster record: members, map and shared files (docs/formats/cluster-record.md). */
import { crc32 } from 'node:zlib';
import { Failure, ifThere } from '#common';
import type { MapFile } from '../cluster-map.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { savePrivate } from '../folder/save-private.ts';
import { type BaseAddress, isSameBaseAddress } from '../ports.ts';
import type { RecordState } from './replicated-record.ts';

export interface MemberDevice {
  readonly id: number;
  /** The device's share of its file system. */
  readonly sizeBytes: number;
  /**
   * The mark of the device's disk. Absent until the device's member, of release 0.5 or later, has
   * reported the mark.
   */
  readonly mark?: string;
  /** The marks of the last disks that the device had before, which are stale. */
  readonly formerMarks?: readonly string[];
}

export interface MemberEntry {
  readonly name: string;
  /** Random. A machine that replaces a removed member of the same name has another ID. */
  readonly id: string;
  /**
   * The member's `MembershipContext.name`, which names its gateway in volume heads: `pileus` on the
   * first machine, otherwise `name`, with a suffix if a removed member had that name.
   */
  readonly processName: string;
  readonly host: string;
  readonly portBase: number;
  /** The member's address before the last change. */
  readonly movedFrom?: BaseAddress;
  readonly zone: number;
  readonly region: number;
  /** As typed in `join --zone`. */
  readonly availabilityZone?: string;
  /** `joining`: admitted, and not yet seen running. `leaving`: its devices are being drained. */
  readonly state: 'joining' | 'active' | 'leaving';
  readonly devices: readonly MemberDevice[];
  /**
   * The member's devices were given their weights. From then on only an operator changes the
   * weights.
   */
  readonly isPlaced: boolean;
}

export interface ClusterRecord {
  readonly members: readonly MemberEntry[];
  /** Former members whose nodes are still in the map. */
  readonly removed: readonly MemberEntry[];
  /** Every member that was ever removed. */
  readonly former?: readonly Pick<MemberEntry, 'id' | 'processName'>[];
  readonly map: MapFile;
  /** Base64 contents, by path in the data folder. */
  readonly files: Readonly<Record<string, string>>;
  readonly values: Readonly<Record<string, unknown>>;
}

export const activeMembers = ({ members }: Pick<ClusterRecord, 'members'>): MemberEntry[] =>
  members.filter(({ state }) => state !== 'joining');

/** Two voters would both be needed, so the second member is a spare without a vote. */
export function votersOf(record: Pick<ClusterRecord, 'members'>): string[] {
  const names = activeMembers(record).map(({ name }) => name);
  return names.length < 3 ? names.slice(0, 1) : names;
}

export function withMember(
  record: ClusterRecord,
  id: string,
  change: Partial<MemberEntry>,
): ClusterRecord {
  const members = record.members.map((one) => (one.id === id ? { ...one, ...change } : one));
  return { ...record, members };
}

export function findOwner({ members }: Pick<ClusterRecord, 'members'>, device: number) {
  return members.find(({ devices }) => devices.some(({ id }) => id === device));
}

/** Whether the disk belongs to a member, and has not been replaced. */
export function isCurrentDisk(
  record: Pick<ClusterRecord, 'members'>,
  { id, mark }: { readonly id: number; readonly mark: string },
): boolean {
  const device = findOwner(record, id)?.devices.find((one) => one.id === id);
  return device !== undefined && device.formerMarks?.includes(mark) !== true;
}

/** Returns the entry itself if it has that address. */
export function withAddress(entry: MemberEntry, { host, portBase }: BaseAddress): MemberEntry {
  if (isSameBaseAddress(entry, { host, portBase })) return entry;
  return { ...entry, host, portBase, movedFrom: { host: entry.host, portBase: entry.portBase } };
}

export function withoutMembers(record: ClusterRecord, names: readonly string[]): ClusterRecord {
  const departed = activeMembers(record).filter(({ name }) => names.includes(name));
  const members = record.members.filter(({ name }) => !names.includes(name));
  const former = [
    ...(record.former ?? []),
    ...departed.map(({ id, processName }) => ({ id, processName })),
  ];
  return { ...record, members, former, removed: [...record.removed, ...departed] };
}

export const wasRemoved = ({ former = [] }: ClusterRecord, id: string): boolean =>
  former.some((one) => one.id === id);

/**
 * A replacement lacks its predecessor's write logs, so its gateway must not pass for the
 * predecessor's gateway.
 */
export function processNameFor(
  { former = [] }: ClusterRecord,
  { name, id }: Pick<MemberEntry, 'name' | 'id'>,
): string {
  return former.some(({ processName }) => processName === name)
    ? `${name}.${id.slice(0, 8)}`
    : name;
}

const magic = 'pileus-record 1';
const pathIn = (folder: DataFolder) => folder.path('ring', 'record');

export function encodeRecord({
  promised,
  accepted,
  committed,
}: RecordState<ClusterRecord>): string {
  const isPending = accepted.term !== committed.term || accepted.serial !== committed.serial;
  const body = `${JSON.stringify({ promised, committed, ...(isPending && { accepted }) })}\n`;
  return `${magic} ${crc32(body).toString(16)}\n${body}`;
}

export function decodeRecord(text: string, where: string): RecordState<ClusterRecord> {
  const body = text.slice(text.indexOf('\n') + 1);
  if (!text.startsWith(`${magic} ${crc32(body).toString(16)}\n`)) {
    const message = `The cluster record ${where} is missing, corrupt or of a newer release. Copy ring/record from the controller, or upgrade this machine`;
    throw new Failure('corrupt', 'record-damaged', message);
  }
  // The checksum and version match, so the content is not validated.
  const { promised, committed, accepted = committed } = JSON.parse(body);
  return { promised, accepted, committed };
}

export function loadRecord(folder: DataFolder): RecordState<ClusterRecord> {
  const path = pathIn(folder);
  return decodeRecord(ifThere(() => folder.files.readFileSync(path, 'utf8')) ?? '', path);
}

export function saveRecord(folder: DataFolder, state: RecordState<ClusterRecord>): Promise<void> {
  return savePrivate(folder.files, pathIn(folder), encodeRecord(state));
}
