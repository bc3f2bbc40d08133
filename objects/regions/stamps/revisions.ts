/**
 * Merges concurrent updates of one write, register by register. Pure
 * (replicator/regions/buckets/DESIGN.md).
 *
 * A register with a `stricter` rule is a multi-value register: it keeps each author's last change,
 * and the value of the changes that no later change has seen. Other registers keep the latest
 * change. Both merges are commutative and idempotent, and associative up to `authorsMax`.
 *
 * Invariant: rows of one write with equal stamps have equal registers. A merge that differs from
 * the row with the higher stamp therefore gets a new stamp.
 */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type Static, Type } from 'typebox';
import type { ObjectInfo } from '../../object-service.ts';
import { checked } from '../../rows/typed-row.ts';
import { lockRegisters, metadataRegister, type Register, registers } from './registers.ts';
import {
  compareStamps,
  compareText,
  revisionsField,
  type Stamp,
  stampOf,
  withStamp,
} from './stamp.ts';

const Change = Type.Object({
  by: Type.String(),
  us: Type.Number(),
  /**
   * Null if the change's value is the row's value. Absent once a later change has seen this change.
   */
  value: Type.Optional(Type.Union([Type.String(), Type.Null()])),
  /** The last update that replaced any change of this author. */
  replacedUs: Type.Optional(Type.Number()),
});
type Change = Static<typeof Change>;

const StoredRevisions = Type.Object({
  /** The stamp that this record belongs to. Release 0.3 changes the stamp and not the record. */
  of: Type.Object({ timeUs: Type.Number(), locks: Type.Number(), revisedUs: Type.Number() }),
  /** The time of the last update that a region took while the version was current there. */
  currentUs: Type.Number(),
  changes: Type.Record(Type.String(), Type.Array(Change)),
});
type Revisions = Omit<Static<typeof StoredRevisions>, 'of'>;

export interface Update {
  /** The object as stored before the update. */
  readonly before: ObjectInfo;
  readonly after: ObjectInfo;
  /**
   * The object before and after the update, both with the metadata in plaintext, if it is stored
   * encrypted.
   */
  readonly decrypted?: { readonly before: ObjectInfo; readonly after: ObjectInfo };
  /** System fields that count as changed even if they keep their value. */
  readonly sets?: readonly string[] | undefined;
  readonly isCurrent: boolean;
}

export interface Reviser {
  /** The tag of the copy that takes the update. */
  readonly tag: string;
  /**
   * A change replaces all earlier changes of its author, so an author must never forget a change.
   */
  readonly author: string;
}

/** A replaced change that is forgotten counts as concurrent again, which is the strict side. */
const authorsMax = 32;

/** Records an update, later than every update that it has seen. */
export function revise(update: Update, { tag, author }: Reviser, nowUs: number): ObjectInfo {
  const { before, after } = update.decrypted ?? update;
  const changed = registers.filter(
    ({ read, systemFields }) =>
      read(before) !== read(after) || systemFields.some((name) => update.sets?.includes(name)),
  );
  const isLock = lockRegisters.some((register) => changed.includes(register));
  const stamp = stampOf(update.before);
  const us = Math.max(nowUs, stamp.revisedUs + 1);
  const known = revisionsOf(update.before);
  const changes = changesBy((register) => {
    if (!changed.includes(register)) return changesOf(known, register);
    return supersede(register, known, { by: register.stricter ? author : tag, us }, us);
  });
  const record = { changes, currentUs: update.isCurrent ? us : known.currentUs };
  const reviser = us === nowUs ? tag : withDigest(tag, update.after, record);
  const locks = stamp.locks + Number(isLock);
  return withRevisions(update.after, { ...stamp, locks, revisedUs: us, reviser }, record);
}

/**
 * A region that was rolled back repeats the times that it does not take from its clock. The digest
 * keeps its stamps of different states apart.
 */
function withDigest(tag: string, info: ObjectInfo, revisions: Revisions): string {
  const state = JSON.stringify([registers.map(({ read }) => read(info)), revisions]);
  return `${tag}/${hash('md5', state, 'base64url').slice(0, 8)}`;
}

export const lastUpdateWhileCurrentUs = (info: ObjectInfo): number => revisionsOf(info).currentUs;

/** Merges two rows of one write in the copy `self`. Returns `ours` itself if nothing changes. */
export function mergeRevisions(ours: ObjectInfo, theirs: ObjectInfo, self: string): ObjectInfo {
  const isOursHigher = compareStamps(stampOf(ours), stampOf(theirs)) >= 0;
  const higher = sideOf(isOursHigher ? ours : theirs);
  const lower = sideOf(isOursHigher ? theirs : ours);
  const merged = new Map(registers.map((each) => [each, mergeRegister(each, higher, lower)]));
  const revisions = {
    changes: changesBy((register) => merged.get(register)?.changes ?? []),
    currentUs: Math.max(higher.currentUs, lower.currentUs),
  };
  if (revisions.currentUs === higher.currentUs)
    if (isDeepStrictEqual(revisions.changes, higher.changes)) return higher.info;
  const metadata = merged.get(metadataRegister)?.value;
  let { info } = metadataRegister.read(higher.info) === metadata ? higher : lower;
  for (const [register, { value }] of merged) info = register.write?.(info, value) ?? info;
  const revisedUs = Math.max(stampOf(ours).revisedUs, stampOf(theirs).revisedUs) + 1;
  const reviser = withDigest(self, info, revisions);
  return withRevisions(info, { ...stampOf(higher.info), revisedUs, reviser }, revisions);
}

interface Side extends Revisions {
  readonly info: ObjectInfo;
}

const sideOf = (info: ObjectInfo): Side => ({ ...revisionsOf(info), info });

const isUnseen = ({ value }: Change): boolean => value !== undefined;

const latestFirst = (a: Change, b: Change): number =>
  b.us - a.us || compareText(b.by, a.by) || Number(isUnseen(a)) - Number(isUnseen(b));

function mergeRegister(
  register: Register,
  higher: Side,
  lower: Side,
): { readonly changes: Change[]; readonly value: string } {
  const all = [higher, lower].flatMap((side) =>
    changesOf(side, register).map((change) =>
      change.value === null ? { ...change, value: register.read(side.info) } : change,
    ),
  );
  const kept = register.stricter ? lastOfAuthors(all) : all.sort(latestFirst).slice(0, 1);
  const values = kept.flatMap(({ value }) => value ?? []);
  if (register.stricter !== undefined && values.length > 1)
    return { changes: kept, value: register.stricter(values) };
  return {
    changes: kept.map((change) => (isUnseen(change) ? { ...change, value: null } : change)),
    value: values[0] ?? register.read(higher.info),
  };
}

function supersede(register: Register, known: Revisions, change: Change, atUs: number): Change[] {
  const own = { ...change, value: null };
  if (register.stricter === undefined) return [own];
  const replaced = changesOf(known, register).map(({ value, ...seen }) =>
    value === undefined ? seen : { ...seen, replacedUs: atUs },
  );
  return lastOfAuthors([own, ...replaced]);
}

/**
 * Forgets the authors that were replaced first, however old their changes are. A change that has
 * come back can therefore be replaced again.
 */
function lastOfAuthors(changes: readonly Change[]): Change[] {
  const byAuthor = Map.groupBy(changes.toSorted(latestFirst), ({ by }) => by);
  const last = [...byAuthor.values()].flatMap((own) => {
    const replacedUs = Math.max(...own.map((change) => change.replacedUs ?? 0));
    return own.slice(0, 1).map((change) => (replacedUs > 0 ? { ...change, replacedUs } : change));
  });
  return last
    .sort((a, b) => (b.replacedUs ?? 0) - (a.replacedUs ?? 0) || compareText(a.by, b.by))
    .filter((change, rank) => rank < authorsMax || isUnseen(change))
    .sort(latestFirst);
}

const changesOf = ({ changes }: Revisions, { name }: Register): Change[] => changes[name] ?? [];

function changesBy(of: (register: Register) => Change[]): Revisions['changes'] {
  const entries = registers.map((register) => [register.name, of(register)] as const);
  return Object.fromEntries(entries.filter(([, changes]) => changes.length > 0));
}

/**
 * An update by release 0.3 does not say what it changed, so it counts as a change of everything but
 * an unchanged lock. All such updates share the empty tag, and keep the order of their stamps.
 */
function revisionsOf(info: ObjectInfo): Revisions {
  const { timeUs, locks, revisedUs } = stampOf(info);
  const text = revisedUs === 0 ? undefined : info.system[revisionsField];
  const stored = text === undefined ? undefined : checked(StoredRevisions, JSON.parse(text));
  const { of, ...known } =
    stored?.of.timeUs === timeUs
      ? stored
      : { of: { locks: 0, revisedUs: 0 }, currentUs: 0, changes: {} };
  if (of.revisedUs === revisedUs) return known;
  const changes = changesBy((register) => {
    if (!lockRegisters.includes(register))
      return supersede(register, known, { by: '', us: revisedUs }, revisedUs);
    return of.locks === locks
      ? changesOf(known, register)
      : supersede(register, known, { by: '', us: locks }, revisedUs);
  });
  return { changes, currentUs: revisedUs };
}

function withRevisions(info: ObjectInfo, stamp: Stamp, revisions: Revisions): ObjectInfo {
  const { timeUs, locks, revisedUs } = stamp;
  const text = JSON.stringify({ of: { timeUs, locks, revisedUs }, ...revisions });
  return withStamp({ ...info, system: { ...info.system, [revisionsField]: text } }, stamp);
}
