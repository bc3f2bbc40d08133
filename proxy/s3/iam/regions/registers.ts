/**
 * The replicated form of an account's IAM: one multi-value register for each field of each entity,
 * named `ID FIELD`. Merging is commutative, associative and idempotent. All functions are pure.
 */
import { hash } from 'node:crypto';
import type { Vector } from '../sharing-records.ts';

export interface Write {
  readonly atUs: number;
  /** Up to when the writer knew the access keys that this register had authorized. */
  readonly knew?: Vector;
  /** Null for a removal. Absent once a later write has replaced this write. */
  readonly value?: unknown;
}

/** The latest write of each actor. Several values are a conflict. */
export type Register = Readonly<Record<string, Write>>;
export type Registers = ReadonlyMap<string, Register>;
export type NamedRegister = readonly [name: string, register: Register];

/**
 * An actor is `REGION.PROCESS`, so that a region that was rolled back never replaces its own
 * writes.
 */
export type Stamp = readonly [actor: string, atUs: number];

export const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);
export const shortHash = (text: string): string => hash('sha256', text, 'base64url').slice(0, 16);

export const entityOf = (name: string): string => name.slice(0, name.indexOf(' '));
export const fieldOf = (name: string): string => name.slice(name.indexOf(' ') + 1);

const isReplaced = ({ value }: Write): number => Number(value === undefined);

const compareWrites = (a: Write, b: Write): number =>
  a.atUs - b.atUs ||
  isReplaced(a) - isReplaced(b) ||
  compareText(JSON.stringify(a), JSON.stringify(b));

/** Returns `own` itself if `other` adds nothing. */
export function mergeRegister(own: Register | undefined, other: Register): Register {
  const newer = Object.entries(other).filter(([actor, write]) => {
    const present = own?.[actor];
    return present === undefined || compareWrites(write, present) > 0;
  });
  if (own !== undefined && newer.length === 0) return own;
  const writes = Object.entries({ ...own, ...Object.fromEntries(newer) });
  return Object.fromEntries(writes.sort(([a], [b]) => compareText(a, b)));
}

/** What to merge into `present` for a write that replaces the writes in `seen`. */
export function writeOver(
  present: Register | undefined,
  [actor, atUs]: Stamp,
  { value, seen = {}, knew }: { value: unknown; seen?: Vector; knew?: Vector | undefined },
): Register {
  const replaced = Object.entries(present ?? {})
    .filter(([other, write]) => other !== actor && write.atUs <= (seen[other] ?? 0))
    .map(([other, { value: _, ...write }]) => [other, write]);
  return { ...Object.fromEntries(replaced), [actor]: { atUs, ...(knew && { knew }), value } };
}

/** The concurrent values, the latest last. */
export function valuesOf(register: Register | undefined): unknown[] {
  return Object.values(register ?? {})
    .filter((write) => !isReplaced(write))
    .sort(compareWrites)
    .map(({ value }) => value);
}

export function vectorOf(registers: Iterable<Register>): Vector {
  const latest = new Map<string, number>();
  for (const register of registers)
    for (const [actor, { atUs }] of Object.entries(register))
      latest.set(actor, Math.max(atUs, latest.get(actor) ?? 0));
  return Object.fromEntries([...latest].sort(([a], [b]) => compareText(a, b)));
}

/** Entities are spread over 256 slots, each with a digest. */
export const slotOf = (name: string): string => hash('md5', entityOf(name)).slice(0, 2);

export type Digests = Readonly<Record<string, string>>;

export function digestsOf(registers: Registers): Digests {
  const slots = Map.groupBy([...registers.keys()].sort(), slotOf);
  const digests = [...slots].map(([slot, names]) => {
    const content = names.map((name) => [name, registers.get(name)]);
    return [slot, shortHash(JSON.stringify(content))];
  });
  return Object.fromEntries(digests);
}

export const rootOf = (digests: Digests): string =>
  shortHash(JSON.stringify(Object.entries(digests).sort(([a], [b]) => compareText(a, b))));

export const differingSlots = (own: Digests, other: Digests): string[] =>
  Object.keys({ ...own, ...other }).filter((slot) => own[slot] !== other[slot]);
