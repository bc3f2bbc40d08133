/** The version fields of an object row (docs/formats/object-row.md). */

/**
 * - `object`: a version with a body.
 * - `marker`: a delete marker.
 * - `absence`: the name has no current version and no delete marker (Swift).
 * - `none`: the head of a name without versions, or a legacy record of a deleted version.
 */
export type VersionKind = 'object' | 'marker' | 'none' | 'absence';

export interface RowVersion {
  /**
   * 32 hex digits, smaller for newer versions. The order is both the sort key and the version ID.
   */
  readonly order: string;
  /** Written while versioning was off or suspended: its id is `null`. */
  readonly isNull: boolean;
  readonly kind: VersionKind;
  /** The ID in the store that the version was imported from, which clients keep using. */
  readonly foreignId?: string | undefined;
  /** The order of the noncurrent `null` version, which may have been deleted since. */
  readonly nullAt?: string | undefined;
  /** The version was made current again, so noncurrent versions may be newer. */
  readonly restored?: true;
  /** The version table also has a row for this object. */
  readonly hasCopy?: true;
  /** Written in row version 3 or earlier, when the version table also held undecided rows. */
  readonly legacy?: true;
}

/**
 * A change of what is current that the times of a name's versions do not show. From `atUs` on:
 *
 * - `current`: the object with that order was current. After a rollback, newer ones may exist.
 * - `none`: no object was current. The order is that of a delete marker or an absence.
 * - `expired`: no object was current, since the object with that order had expired.
 * - `gone`: an object was current that has been deleted for good.
 * - `unknown`: the changes are not known, until the given time. The rollbacks among them had ended
 *   by `rollbackEndUs`.
 */
export type PastChange =
  | readonly [atUs: number, what: 'current' | 'none' | 'expired' | 'gone', order?: string]
  | readonly [atUs: number, what: 'current', order: string, isRollback: true]
  | readonly [atUs: number, what: 'unknown', untilUs: number, rollbackEndUs?: number];

export const versionBlockBytes = 1 + 16 + 12 + 16;

const present = 0x80;
const nullFlag = 0x01;
const restoredFlag = 0x08;
/** Unrelated to versioning: the tail stores an owner other than the container's account. */
const ownerFlag = 0x10;
const copyFlag = 0x20;
const foreignIdFlag = 0x40;
const kinds: readonly VersionKind[] = ['object', 'marker', 'none', 'absence'];
const noOrder = '0'.repeat(32);

/** The version ID that clients see. */
export function publicVersionId({ order, isNull, foreignId }: RowVersion): string {
  return isNull ? 'null' : (foreignId ?? order);
}

export function writeVersionBlock(meta: Buffer, at: number, version: RowVersion | undefined): void {
  meta.fill(0, at, at + versionBlockBytes);
  if (version === undefined) return;
  const nulled = version.isNull ? nullFlag : 0;
  const restored = version.restored === true ? restoredFlag : 0;
  const copied = version.hasCopy === true ? copyFlag : 0;
  const foreign = version.foreignId === undefined ? 0 : foreignIdFlag;
  meta[at] = present | nulled | restored | copied | foreign | (kinds.indexOf(version.kind) << 1);
  meta.write(version.order, at + 1, 16, 'hex');
  meta.write(version.nullAt ?? noOrder, at + 29, 16, 'hex');
}

export function setOwnerFlag(meta: Buffer, at: number): void {
  meta[at] = (meta[at] ?? 0) | ownerFlag;
}

export function kindAt(meta: Buffer, at: number): VersionKind {
  return kinds[((meta[at] ?? 0) >> 1) & 3] ?? 'object';
}

export function hasOwnerFlag(meta: Buffer, at: number): boolean {
  return ((meta[at] ?? 0) & ownerFlag) !== 0;
}

export function hasForeignId(meta: Buffer, at: number): boolean {
  return ((meta[at] ?? 0) & foreignIdFlag) !== 0;
}

export function readVersionBlock(
  meta: Buffer,
  at: number,
  isLegacy: boolean,
): RowVersion | undefined {
  const flags = meta[at] ?? 0;
  if ((flags & present) === 0) return undefined;
  const nullAt = meta.toString('hex', at + 29, at + 45);
  return {
    order: meta.toString('hex', at + 1, at + 17),
    isNull: (flags & nullFlag) !== 0,
    kind: kindAt(meta, at),
    ...(nullAt === noOrder ? {} : { nullAt }),
    ...((flags & restoredFlag) === 0 ? {} : { restored: true }),
    ...((flags & copyFlag) === 0 ? {} : { hasCopy: true }),
    ...(isLegacy ? { legacy: true } : {}),
  };
}

// Times are counted down from here, so that newer versions sort first: 52 bits of microseconds last
// until 2112.
const timeEndUs = 2 ** 52 - 1;
export const timeDigits = 13;

/** `random` is 19 hex digits. */
export function orderOf(timeUs: number, random: string): string {
  return (timeEndUs - Math.floor(timeUs)).toString(16).padStart(timeDigits, '0') + random;
}

export function orderTimeUs(order: string): number {
  return timeEndUs - Number.parseInt(order.slice(0, timeDigits), 16);
}

export function isOrder(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}
