/** A volume's head row: its writer, checkpoint and segments (docs/formats/volume-head.md). */

import type { RowRef } from '#quorum';
import { slicesMax } from '#wire/slices';
import { unknownVersion } from '../encoding.ts';
import { Fields, headFailure, type Json, parseObject } from '../fields.ts';
import { decodeQos, type VolumeQos } from '../qos.ts';
import { sectorBytes, volumeBytesMax } from '../units.ts';

export const volumeTable = 'volume';

/**
 * Segments `first` to `end` (exclusive) of one epoch; no `end` while the writer may add more.
 * `volume` is set if another volume wrote them. `entries` truncates the last segment.
 */
export interface Run {
  readonly volume?: string;
  readonly epoch: number;
  readonly first: number;
  readonly end?: number;
  readonly entries?: number;
  /** The slice of the segments' blobs, if a worker wrote them. */
  readonly slice?: number;
}

export interface CheckpointRef {
  /** Set if the checkpoint belongs to another volume. */
  readonly volume?: string;
  readonly epoch: number;
  readonly serial: number;
  readonly parts: number;
  readonly bytes: number;
  /** The first segment that is not in the checkpoint. */
  readonly next: number;
}

/** A volume's content at one point: a checkpoint and the segments after it, in order. */
export interface Manifest {
  readonly checkpoint?: CheckpointRef;
  readonly tail: readonly Run[];
}

/** The base from `atUs` until the next entry, or the head's `sinceUs`. All runs are closed. */
export interface HistoryEntry extends Manifest {
  readonly atUs: number;
}

/** `gone`: deleted, but retained for the segments that its clones share. */
export type HeadState = 'creating' | 'ready' | 'deleting' | 'gone';
const headStates: readonly HeadState[] = ['creating', 'ready', 'deleting', 'gone'];
export type Durability = 'local' | 'replicated';

/** `keys` has the data key of each volume whose segments are used, wrapped by `keyId`. */
export interface HeadEncryption {
  readonly keyId: string;
  readonly cipher: 'aes-256-xts';
  readonly keys: Readonly<Record<string, string>>;
}

export interface Parent {
  readonly volume: string;
  readonly pin: string;
  /** The name under which the clone uses the pin. The default is the clone's ID. */
  readonly user?: string;
}

/** Data that a volume references but does not own. */
export interface BorrowedData {
  /** A clone's source, and the pin that protects the shared segments. */
  readonly parent?: Parent;
  /** The hold that protects the blobs of the image from which the volume was created. */
  readonly hold?: string;
}

/** How much data a volume had in one epoch. */
export interface VolumeSpace {
  readonly epoch: number;
  readonly liveBytes: number;
  /** Overwritten or discarded data that pins keep from being freed. */
  readonly pinnedBytes: number;
  /**
   * The size of the volume's own segments, live or not, and its map, before compression. Releases
   * to 0.4 omit this field.
   */
  readonly storedBytes?: number;
  /** What is left of the cleaner's budget. Releases to 0.7 omit it. */
  readonly cleaningBytes?: number | undefined;
}

/** What the cleaner has copied, before boundary `border`, of data that pins or retention hold. */
export interface SharedCopies {
  readonly border: number;
  readonly bytes: number;
}

export interface VolumeHead extends Manifest, BorrowedData {
  readonly id: string;
  /** The volume's ID, if this content replaced the volume's first content. */
  readonly contentOf?: string;
  readonly name: string;
  readonly project: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  readonly state: HeadState;
  /** `local`: a release up to 0.7 wrote the open run, whose flushed writes are on its gateway. */
  readonly durability: Durability;
  /** Permanently read-only. */
  readonly sealed?: boolean;
  /** Only another region's updates may change the volume, so NBD exports are read-only. */
  readonly mirror?: boolean;
  readonly qos?: VolumeQos;
  /** The class of disks for new segments; `ssd` by default. */
  readonly disks?: 'ssd' | 'hdd';
  readonly encryption?: HeadEncryption;
  readonly retentionS?: number;
  /** When retention was enabled, if after creation. Earlier writes have no timestamps. */
  readonly keptSinceUs?: number;
  /** The references of deleted volumes with this ID, retained while their clones need them. */
  readonly former?: readonly BorrowedData[];
  /** Raised by each open. Storage nodes reject segments of older epochs. */
  readonly epoch: number;
  /** The gateway that opened the volume last; empty after a clean close. */
  readonly gateway: string;
  /** Set while the volume is open: its replicated write log is a journal. */
  readonly journal?: boolean;
  /** While open: `ATTACHMENT.NONCE` of a guest whose unflushed writes only `gateway` has. */
  readonly writeBack?: string;
  /** When `checkpoint` and `tail` became the volume's base. */
  readonly sinceUs?: number;
  /** Time of the last revert to a point in time, which releases to 0.5.0 could back up wrongly. */
  readonly revertedUs?: number;
  /** The ID of the last revert, which makes its retries idempotent. */
  readonly revertedBy?: string;
  /** The IDs of earlier reverts, newest first, for the same purpose. */
  readonly revertedEarlierBy?: readonly string[];
  /** Obsolete checkpoints whose blobs are not deleted yet. */
  readonly retired?: readonly CheckpointRef[];
  /** Earlier bases within the retention period, oldest first. */
  readonly history?: readonly HistoryEntry[];
  /** The content before reverts. The next open adopts its segments as dead. */
  readonly abandoned?: readonly Manifest[];
  /** Set by a clean close, so that listings read no map. Valid only for the head's epoch. */
  readonly space?: VolumeSpace;
  readonly sharedCopies?: SharedCopies;
  /** A gateway without peers has waited for the holder of this epoch to close the volume. */
  readonly awaitedEpoch?: number;
  /** For a deleted volume: the size of what remains for its clones, once the rest is gone. */
  readonly keptBytes?: number;
}

/** The `gateway` of a volume after a forced detach: it has no holder, but was not closed. */
export const noHolder = '-';

export const runsMax = 1024;
export const historyMax = 32;

export function headRef(volumeId: string): RowRef {
  return { table: volumeTable, partition: volumeId, sort: '' };
}

export function nextSegmentOf({ checkpoint, tail }: Manifest): number {
  const last = tail.at(-1);
  return last === undefined ? (checkpoint?.next ?? 1) : (last.end ?? last.first);
}

export const baseSinceUs = ({ sinceUs, createdUs }: VolumeHead): number => sinceUs ?? createdUs;

/** The head's base, the content that reverts have abandoned, and its history. */
export function manifestsOf(head: VolumeHead): readonly Manifest[] {
  return [head, ...(head.abandoned ?? []), ...(head.history ?? [])];
}

/** A closed volume has no log, whichever release closed it. */
export const durabilityOf = ({ durability, gateway }: VolumeHead): Durability =>
  gateway === '' ? 'replicated' : durability;

export function closedHead({
  journal: _format,
  writeBack: _guest,
  ...head
}: VolumeHead): VolumeHead {
  return { ...head, gateway: '' };
}

export function hasSlices({ tail }: Manifest): boolean {
  return tail.some(({ slice }) => slice !== undefined);
}

/** An older release must refuse a volume whose journal or segments it would not find. */
function versionOf(head: VolumeHead): number {
  if (manifestsOf(head).some(hasSlices)) return 4;
  return head.journal === true && head.durability === 'replicated' ? 3 : 2;
}

export function encodeHead(head: VolumeHead): Buffer {
  const version = versionOf(head);
  return Buffer.from(JSON.stringify({ format: 'pileus-volume-head', version, ...head }));
}

export function decodeHead(meta: Buffer): VolumeHead {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  const version = fields.whole('version');
  if (fields.text('format') !== 'pileus-volume-head') throw headFailure('format');
  if (version < 2 || version > 4) throw unknownVersion('head', version, 'volume-head-corrupt');
  const state = headStates.find((one) => one === fields.text('state'));
  if (state === undefined) throw headFailure('state');
  const durability = fields.text('durability');
  if (durability !== 'local' && durability !== 'replicated') throw headFailure('durability');
  const head: VolumeHead = {
    id: fields.text('id'),
    name: fields.text('name'),
    project: fields.text('project'),
    sizeBytes: fields.whole('sizeBytes'),
    createdUs: fields.whole('createdUs'),
    state,
    durability,
    epoch: fields.whole('epoch'),
    gateway: fields.text('gateway'),
    ...decodeManifest(fields),
    ...decodeRetired(fields),
    ...decodeOptional(fields),
  };
  checkHead(head);
  return head;
}

function decodeOptional(fields: Fields): Partial<VolumeHead> {
  const qos = fields.object('qos');
  const encryption = fields.object('encryption');
  const former = fields.maybeList('former');
  const history = fields.maybeList('history');
  const abandoned = fields.maybeList('abandoned');
  const retentionS = fields.maybeWhole('retentionS');
  const keptSinceUs = fields.maybeWhole('keptSinceUs');
  const sinceUs = fields.maybeWhole('sinceUs');
  const revertedUs = fields.maybeWhole('revertedUs');
  const revertedBy = fields.maybeText('revertedBy');
  const contentOf = fields.maybeText('contentOf');
  const writeBack = fields.maybeText('writeBack');
  const space = fields.object('space');
  const copies = fields.object('sharedCopies');
  const awaitedEpoch = fields.maybeWhole('awaitedEpoch');
  const keptBytes = fields.maybeWhole('keptBytes');
  return {
    ...(keptBytes === undefined ? {} : { keptBytes }),
    ...(copies === undefined ? {} : { sharedCopies: decodeCopies(new Fields(copies)) }),
    ...(awaitedEpoch === undefined ? {} : { awaitedEpoch }),
    ...(space === undefined ? {} : { space: decodeSpace(new Fields(space)) }),
    ...(writeBack === undefined ? {} : { writeBack }),
    ...(fields.flag('journal') ? { journal: true } : {}),
    ...(contentOf === undefined ? {} : { contentOf }),
    ...(fields.maybeText('disks') === 'hdd' ? { disks: 'hdd' } : {}),
    ...(fields.flag('mirror') ? { mirror: true } : {}),
    ...(fields.flag('sealed') ? { sealed: true } : {}),
    ...(qos === undefined ? {} : { qos: decodeQos(qos) }),
    ...(encryption === undefined ? {} : { encryption: decodeEncryption(new Fields(encryption)) }),
    ...decodeLent(fields),
    ...(former === undefined ? {} : { former: former.map((one) => decodeLent(new Fields(one))) }),
    ...(history === undefined ? {} : { history: history.map(decodeEntry) }),
    ...(abandoned === undefined
      ? {}
      : { abandoned: abandoned.map((one) => decodeManifest(new Fields(one))) }),
    ...(retentionS === undefined ? {} : { retentionS }),
    ...(keptSinceUs === undefined ? {} : { keptSinceUs }),
    ...(sinceUs === undefined ? {} : { sinceUs }),
    ...(revertedUs === undefined ? {} : { revertedUs }),
    ...(revertedBy === undefined ? {} : { revertedBy }),
    ...(fields.names().includes('revertedEarlierBy')
      ? { revertedEarlierBy: fields.texts('revertedEarlierBy') }
      : {}),
  };
}

function decodeSpace(fields: Fields): VolumeSpace {
  const [liveBytes, pinnedBytes] = [fields.whole('liveBytes'), fields.whole('pinnedBytes')];
  const storedBytes = fields.maybeWhole('storedBytes');
  const stored = storedBytes === undefined ? {} : { storedBytes };
  const cleaningBytes = fields.maybeWhole('cleaningBytes');
  const budget = cleaningBytes === undefined ? {} : { cleaningBytes };
  return { epoch: fields.whole('epoch'), liveBytes, pinnedBytes, ...stored, ...budget };
}

function decodeCopies(fields: Fields): SharedCopies {
  return { border: fields.whole('border'), bytes: fields.whole('bytes') };
}

function decodeRetired(fields: Fields): Partial<VolumeHead> {
  const list = fields.maybeList('retired');
  if (list === undefined) return {};
  return { retired: list.map((one) => decodeCheckpoint(new Fields(one))) };
}

function decodeEntry(values: Json): HistoryEntry {
  const fields = new Fields(values);
  return { atUs: fields.whole('atUs'), ...decodeManifest(fields) };
}

function decodeLent(fields: Fields): BorrowedData {
  const parent = fields.object('parent');
  const hold = fields.maybeText('hold');
  return {
    ...(parent === undefined ? {} : { parent: decodeParent(new Fields(parent)) }),
    ...(hold === undefined ? {} : { hold }),
  };
}

function decodeParent(fields: Fields): Parent {
  const user = fields.maybeText('user');
  const named = user === undefined ? {} : { user };
  return { volume: fields.text('volume'), pin: fields.text('pin'), ...named };
}

export function decodeEncryption(fields: Fields): HeadEncryption {
  if (fields.text('cipher') !== 'aes-256-xts') throw headFailure('cipher');
  const keys = new Fields(fields.object('keys') ?? {});
  const wrapped = keys.names().map((name) => [name, keys.text(name)] as const);
  return {
    keyId: fields.text('keyId'),
    cipher: 'aes-256-xts',
    keys: Object.fromEntries(wrapped),
  };
}

export function decodeManifest(fields: Fields): Manifest {
  const checkpoint = fields.object('checkpoint');
  return {
    ...(checkpoint === undefined ? {} : { checkpoint: decodeCheckpoint(new Fields(checkpoint)) }),
    tail: fields.list('tail').map((run) => decodeRun(new Fields(run))),
  };
}

const idPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

export function isVolumeId(text: string): boolean {
  return idPattern.test(text);
}

function checkHead(head: VolumeHead): void {
  if (!isVolumeId(head.id)) throw headFailure('id');
  if (head.sizeBytes % sectorBytes !== 0 || head.sizeBytes > volumeBytesMax)
    throw headFailure('sizeBytes');
  checkTail(head);
}

/** Segment numbers only increase. A revert skips the numbers of the abandoned segments. */
export function checkTail(manifest: Manifest): void {
  if (manifest.tail.length > runsMax) throw headFailure('tail');
  let next = manifest.checkpoint?.next ?? 1;
  for (const [index, run] of manifest.tail.entries()) {
    const last = index === manifest.tail.length - 1;
    if (run.first < next || (run.end === undefined && !last)) throw headFailure('tail');
    next = run.end ?? run.first;
    if (next < run.first) throw headFailure('tail');
  }
}

function decodeRun(fields: Fields): Run {
  const end = fields.maybeWhole('end');
  const volume = fields.maybeText('volume');
  const entries = fields.maybeWhole('entries');
  const slice = fields.maybeWhole('slice');
  if (slice !== undefined && slice >= slicesMax) throw headFailure('slice');
  return {
    ...(volume === undefined ? {} : { volume }),
    epoch: fields.whole('epoch'),
    first: fields.whole('first'),
    ...(end === undefined ? {} : { end }),
    ...(entries === undefined ? {} : { entries }),
    ...(slice === undefined ? {} : { slice }),
  };
}

function decodeCheckpoint(fields: Fields): CheckpointRef {
  const volume = fields.maybeText('volume');
  return {
    ...(volume === undefined ? {} : { volume }),
    epoch: fields.whole('epoch'),
    serial: fields.whole('serial'),
    parts: fields.whole('parts'),
    bytes: fields.whole('bytes'),
    next: fields.whole('next'),
  };
}
