/**
 * The merge rules of asynchronous buckets. Each version ID of a name, `null` included, is a
 * register, and the higher stamp wins in every region. Pure
 * (docs/decisions/0069-asynchronous-buckets.md).
 */
import { hash } from 'node:crypto';
import type { ObjectInfo } from '../../object-service.ts';
import { orderOf } from '../../rows/version-block.ts';

export interface Stamp {
  /** Always later than the stamp of the replaced write, however wrong the clocks are. */
  readonly timeUs: number;
  /** The tag of the copy that took the write. Empty if the bucket had no copies then. */
  readonly origin: string;
  /** Counts lock changes, which only the home region makes. */
  readonly locks: number;
  /** The last update of the object's fields, or merge of updates (`revisions.ts`). */
  readonly revisedUs: number;
  readonly reviser: string;
  /** For each other origin, the time of its last write that this write follows. See `writtenUs`. */
  readonly seen: Readonly<Record<string, number>>;
  /** For a conditional write from another copy: its tag, `:` and a random ID. */
  readonly proposal: string;
}

/** A system field of an object. */
export const stampField = 'stamp';
/** Stands in for the stamp of a proposed object until the home has written it. */
export const proposalField = 'proposal';
/** Which updates changed which registers. Only an updated object has this field. */
export const revisionsField = 'revisions';
/** See `dormant-expiry.ts`. The field is not sent to other regions. */
export const dormantExpiryField = 'dormant-delete-at';
/** The system fields that mean nothing in a copy of the object. */
export const stampFields: readonly string[] = [stampField, revisionsField, dormantExpiryField];

/** The reviser of a background deletion. It sorts before every tag. */
const background = '!';

const blank: Stamp = {
  timeUs: 0,
  origin: '',
  locks: 0,
  revisedUs: 0,
  reviser: '',
  seen: {},
  proposal: '',
};

export function encodeStamp({
  timeUs,
  origin,
  seen,
  locks,
  revisedUs,
  reviser,
  proposal,
}: Stamp): string {
  const followed = Object.entries(seen).map((pair) => pair.join('='));
  return [timeUs, origin, followed.join(), locks || '', revisedUs || '', reviser, proposal]
    .join(' ')
    .trimEnd();
}

export function decodeStamp(text: string): Stamp {
  const [time, origin = '', followed = '', locks = '', revised = '', reviser = '', proposal = ''] =
    text.split(' ');
  const pairs = followed === '' ? [] : followed.split(',').map((pair) => pair.split('='));
  const seen = Object.fromEntries(pairs.map(([tag, timeUs]) => [tag, Number(timeUs)]));
  return {
    timeUs: Number(time),
    origin,
    seen,
    locks: Number(locks),
    revisedUs: Number(revised),
    reviser,
    proposal,
  };
}

export function stampOf({ system, modifiedUs }: ObjectInfo): Stamp {
  const text = system[stampField];
  return text === undefined ? { ...blank, timeUs: modifiedUs } : decodeStamp(text);
}

export function withStamp(info: ObjectInfo, stamp: Stamp): ObjectInfo {
  const { [proposalField]: proposal = stamp.proposal, ...fields } = info.system;
  const system: Record<string, string> = fields;
  if (stamp.revisedUs === 0 && revisionsField in system) delete system[revisionsField];
  return { ...info, system: { ...system, [stampField]: encodeStamp({ ...stamp, proposal }) } };
}

export const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);

/** The origin's clock at the write. `seen` has that time if the stamp's time had to be higher. */
export const writtenUs = ({ seen, origin, timeUs }: Stamp): number => seen[origin] ?? timeUs;

/** 0 when both stamps belong to the same write, and so to the same bytes. */
export const compareWrites = (a: Stamp, b: Stamp): number =>
  a.timeUs - b.timeUs || compareText(a.origin, b.origin) || writtenUs(a) - writtenUs(b);

/** A change of metadata never wins over a later write, so it cannot bring back a deleted object. */
export const compareStamps = (a: Stamp, b: Stamp): number =>
  compareWrites(a, b) ||
  a.locks - b.locks ||
  a.revisedUs - b.revisedUs ||
  compareText(a.reviser, b.reviser);

/** False for a conflict: the winner's writer had not seen the loser. */
export const follows = (winner: Stamp, loser: Stamp): boolean =>
  winner.origin === loser.origin || (winner.seen[loser.origin] ?? -1) >= loser.timeUs;

/** Leaves a microsecond for `justAfter`. */
export function nextStamp(replaced: Stamp | undefined, origin: string, leastUs: number): Stamp {
  if (replaced === undefined) return { ...blank, origin, timeUs: leastUs };
  return { ...justAfter(replaced, origin), timeUs: Math.max(leastUs, replaced.timeUs + 2) };
}

/**
 * The stamp of a deletion that was decided on one particular object. It wins over no later write.
 */
export function justAfter(replaced: Stamp, origin: string): Stamp {
  const { [origin]: _, ...seen } = { ...replaced.seen, [replaced.origin]: replaced.timeUs };
  return { ...blank, origin, seen, timeUs: replaced.timeUs + 1 };
}

/**
 * The stamp of a background deletion. It wins over no later write, and over no later update of the
 * judged write.
 */
export const justAfterRevision = (judged: Stamp): Stamp => ({
  ...judged,
  revisedUs: judged.revisedUs + 1,
  reviser: background,
  proposal: '',
});

export const isBackgroundDeletion = ({ reviser }: Stamp): boolean => reviser === background;

const noOrigin = '0'.repeat(19);

/** The position among a name's versions of an object written while versioning was off. */
export function impliedOrder(info: ObjectInfo): string {
  const { timeUs, origin } = stampOf(info);
  return orderOf(timeUs, origin === '' ? noOrigin : hash('md5', origin).slice(0, noOrigin.length));
}
