/**
 * Ends the access keys that were obtained with a revoked permission. The register `KEY origin`
 * lists the key's grounds: the registers that authorized its creation. The key is deactivated if
 * another region changed one of them concurrently: neither knew of the other's change. Pure.
 */
import { type Grounds, keystoneGround, type Vector } from '../sharing-records.ts';
import {
  entityOf,
  fieldOf,
  type NamedRegister,
  type Register,
  type Registers,
  type Stamp,
  vectorOf,
  writeOver,
} from './registers.ts';

export interface OriginValue {
  /** The ID of the key's user. */
  readonly user: string;
  readonly grounds: Grounds;
  /** The region could not reach identity's home, and so learn of a revoked Keystone key. */
  readonly wasCutOff: boolean;
}

export interface KeyOrigin extends OriginValue {
  readonly key: string;
  readonly actor: string;
  readonly atUs: number;
}

const regionOf = (actor: string): string => actor.slice(0, actor.indexOf('.'));

/** Undefined if an IAM key created the key. */
export const keystoneKeyOf = ({ grounds }: OriginValue): string | undefined =>
  Object.keys(grounds)
    .find((name) => name.startsWith(keystoneGround))
    ?.slice(keystoneGround.length);

export function originsIn(registers: Iterable<NamedRegister>): KeyOrigin[] {
  return [...registers]
    .filter(([name]) => fieldOf(name) === 'origin')
    .flatMap(([name, register]) =>
      // A region that was rolled back may have written the register again.
      Object.entries(register)
        .sort(([, a], [, b]) => a.atUs - b.atUs)
        .slice(0, 1)
        .map(([actor, { atUs, value }]) => ({
          ...(value as OriginValue),
          key: entityOf(name),
          actor,
          atUs,
        })),
    );
}

/** Gives `Write.knew` for a write to a register. */
export function knownKeys(origins: readonly KeyOrigin[]): (name: string) => Vector | undefined {
  const byGround = new Map<string, Register[]>();
  for (const { grounds, actor, atUs } of origins)
    for (const name of Object.keys(grounds)) {
      const known = byGround.get(name) ?? [];
      known.push({ [actor]: { atUs } });
      byGround.set(name, known);
    }
  return (name) => {
    const known = byGround.get(name);
    return known && vectorOf(known);
  };
}

/** The keys to end now. Ending one key may end other keys, which were obtained with it. */
export function keysToEnd(registers: Registers): KeyOrigin[] {
  return originsIn(registers).filter(
    (origin) =>
      !registers.has(`${origin.key} ended`) &&
      Object.keys(origin.grounds).some((name) => isRevoked(origin, name, registers.get(name))),
  );
}

function isRevoked(origin: KeyOrigin, ground: string, register: Register = {}): boolean {
  const seen = origin.grounds[ground] ?? {};
  return Object.entries(register).some(([actor, { atUs, knew = {} }]) => {
    if (atUs <= (seen[actor] ?? 0)) return false;
    if (fieldOf(ground) === 'ended') return true;
    return regionOf(actor) !== regionOf(origin.actor) && (knew[origin.actor] ?? 0) < origin.atUs;
  });
}

/** The writes, in the order in which to store them. The key's owner can activate it again. */
export function endingWrites(
  { key, user }: Pick<KeyOrigin, 'key' | 'user'>,
  stamp: Stamp,
): NamedRegister[] {
  return [
    [`${user} active/${key}`, writeOver(undefined, stamp, { value: false })],
    [`${key} ended`, writeOver(undefined, stamp, { value: true })],
  ];
}
