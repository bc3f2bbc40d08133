/** Validates volume requests and builds new or changed head rows. */
import { type Clock, Failure, type Random, randomUuid } from '#common';
import { type KeyStore, newEncryption } from '../engine/ciphers.ts';
import { isVolumeId, type VolumeHead } from '../engine/head/head.ts';
import { decodeQos } from '../engine/qos.ts';
import { sectorBytes, volumeBytesMax } from '../engine/units.ts';
import { checkNotOpenElsewhere } from './open-elsewhere.ts';
import type { ChangeVolume, CreateVolume } from './service.ts';

const nameLengthMax = 255;
const retentionSMax = 366 * 86_400;
const keepSMax = 10 * retentionSMax;

/** A new volume's content or, with `contentOf`, a replacement for that volume's content. */
export type NewContent = CreateVolume & { readonly contentOf?: string };

export interface NewHeadParts {
  readonly request: NewContent;
  readonly sizeBytes: number;
  readonly nowUs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly keys: KeyStore;
  /** Set for a clone. */
  readonly source?: VolumeHead;
}

export async function newHead(parts: NewHeadParts): Promise<VolumeHead> {
  const { request, sizeBytes, nowUs, clock, random, keys, source } = parts;
  const { name, project, from, sealed, qos, retentionS, contentOf } = request;
  checkVolumeRequest(request);
  const id = request.id ?? randomUuid(random);
  const filled = from !== undefined && 'stream' in from;
  const inherited = source?.encryption;
  const keyId = request.encryption?.keyId ?? inherited?.keyId;
  if (source !== undefined && (keyId === undefined) !== (inherited === undefined))
    throw badVolume('A clone must be encrypted if and only if its source is');
  const encryption =
    keyId === undefined
      ? undefined
      : await newEncryption(keys, random, {
          volumeId: id,
          keyId,
          ...(inherited === undefined ? {} : { from: inherited }),
        });
  return {
    id,
    ...(contentOf === undefined ? {} : { contentOf }),
    name,
    project,
    sizeBytes,
    createdUs: nowUs,
    state: filled ? 'creating' : 'ready',
    durability: 'replicated',
    ...(sealed === true ? { sealed } : {}),
    ...(request.disks === 'hdd' ? { disks: 'hdd' } : {}),
    ...(qos === undefined ? {} : { qos }),
    ...(encryption === undefined ? {} : { encryption }),
    ...(retentionS === undefined || retentionS === 0 ? {} : { retentionS }),
    epoch: 0,
    gateway: '',
    // Restore points begin here, so this must not be the date of a clock that is ahead.
    sinceUs: Math.min(nowUs, Math.floor(clock.earliestUs())),
    tail: [],
  };
}

export function checkVolumeRequest(request: Partial<CreateVolume>): void {
  const { id, name, qos, retentionS } = request;
  if (id !== undefined && !isVolumeId(id)) throw badVolume('A volume ID must be a UUID');
  if (name !== undefined && (name.length === 0 || name.length > nameLengthMax))
    throw badVolume('A volume needs a name of at most 255 characters');
  if (qos !== undefined) {
    try {
      decodeQos({ ...qos });
    } catch (error) {
      throw new Failure('invalid', 'bad-qos', 'QoS limits must be positive numbers', {
        cause: error,
      });
    }
  }
  const sane =
    retentionS === undefined ||
    (Number.isSafeInteger(retentionS) && retentionS >= 0 && retentionS <= retentionSMax);
  if (!sane)
    throw badVolume('The retention period must be a whole number of seconds, at most 366 days');
}

export function sectorAlignedSize(requestedBytes: number | undefined): number {
  if (requestedBytes === undefined || !Number.isSafeInteger(requestedBytes) || requestedBytes <= 0)
    throw badVolume('A volume needs a size');
  const sizeBytes = Math.ceil(requestedBytes / sectorBytes) * sectorBytes;
  if (sizeBytes > volumeBytesMax) throw badVolume('The volume is too large. Request at most 1 PiB');
  return sizeBytes;
}

export function badVolume(message: string): Failure {
  return new Failure('invalid', 'bad-volume', message);
}

export function checkSnapshot(id: string, name: string): void {
  if (/^[0-9a-zA-Z-]{1,64}$/.test(id) && name.length <= nameLengthMax) return;
  const message =
    'A snapshot ID must have 1 to 64 letters, digits or -, and its name at most 255 characters';
  throw new Failure('invalid', 'bad-snapshot', message);
}

/** The expiry of a snapshot that is kept for this period. */
export function expiryAfter(clock: Clock, keepS: number): number {
  if (Number.isSafeInteger(keepS) && keepS > 0 && keepS <= keepSMax)
    return Math.ceil(clock.latestUs()) + keepS * 1e6;
  const message = 'A snapshot must be kept for a whole number of seconds, at most ten years';
  throw new Failure('invalid', 'bad-snapshot', message, { facts: { keepS } });
}

export function changedHead(
  present: VolumeHead,
  change: ChangeVolume,
  { clock, gateway }: { readonly clock: Clock; readonly gateway: string },
): VolumeHead {
  const { sealed, disks, ...changed } = { ...present, ...change };
  const begins = (present.retentionS ?? 0) === 0 && (changed.retentionS ?? 0) > 0;
  // Another holder would continue without timestamps.
  if (begins) checkNotOpenElsewhere(present, gateway);
  return {
    ...changed,
    // Only a recovery changes the durability. Both values that a request can name mean the journal.
    durability: present.durability,
    ...((sealed ?? present.sealed) === true ? { sealed: true } : {}),
    ...(disks === 'hdd' ? { disks } : {}),
    ...(begins ? { keptSinceUs: clock.latestUs() } : {}),
  };
}
