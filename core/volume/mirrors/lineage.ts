/**
 * Tells whether a primary has the state of a pin.
 *
 * A pin's ID contains its order: the time of its creation, raised above the order of the volume's
 * other pins. A pin is confirmed only with the secondary's consent. So a secondary whose pin has a
 * higher order than the primary's confirmed pin has writes that the primary has lost. Once the
 * primary overwrites those writes, its history has forked, and older pins may belong to either
 * branch.
 */
import { unlessMissing } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import type { MirrorRow } from '../tables.ts';
import type { Lineage } from './mirror-link.ts';
import { pinPrefix, storedPins } from './mirror-rules.ts';

export const noLineage: Lineage = { pins: [], confirmed: null, forkOrder: 0 };

const orderedPin = new RegExp(`^${pinPrefix}(\\d{16})-`);

export function newPin(core: VolumeCore, earlier: readonly (string | null)[]): string {
  const order = Math.max(Math.floor(core.clock.nowUs()), ...earlier.map((pin) => orderOf(pin) + 1));
  return `${pinPrefix}${String(order).padStart(16, '0')}-${core.newId()}`;
}

/** 0 for the pins of release 0.3. */
export const orderOf = (pin: string | null): number => Number(orderedPin.exec(pin ?? '')?.[1] ?? 0);

/** Whether the volume with this lineage has the state of `pin`, or a later state. */
export const covers = ({ pins, confirmed, forkOrder }: Lineage, pin: string): boolean =>
  pin === confirmed ||
  pins.includes(pin) ||
  (orderOf(pin) < orderOf(confirmed) && (forkOrder === 0 || orderOf(pin) > forkOrder));

export const isStored = async ({ engine }: VolumeCore, id: string): Promise<boolean> =>
  (await unlessMissing(engine.get(id))) !== undefined;

/** Undefined if the engine does not have the volume. */
export async function findLineage(
  core: VolumeCore,
  { id, pin, fork_order }: Pick<MirrorRow, 'id' | 'pin' | 'fork_order'>,
): Promise<Lineage | undefined> {
  if (!(await isStored(core, id))) return undefined;
  return { pins: await storedPins(core, id), confirmed: pin, forkOrder: fork_order };
}
