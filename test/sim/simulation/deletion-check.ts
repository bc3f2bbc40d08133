/**
 * Checks each deletion of a referenced blob when it happens, before repair can hide it. Only a
 * device that is not a primary may delete it, and only once all primaries have it.
 */

import { isFailure } from '#common';
import { isFragmentId } from '#quorum';
import type { RingView } from '#ring';
import type { BlobKey } from '#wire';
import type { Machine } from './machine.ts';
import { outcomeOf } from './record.ts';
import { Bodies, type Register } from './registers.ts';

export interface DeletionCheckParts {
  /** The current ring. */
  readonly ring: RingView & { readonly before?: RingView; readonly after?: RingView };
  readonly machines: ReadonlyMap<number, Machine>;
  readonly registers: readonly Register[];
  /** Whether its disk may have been corrupted or replaced. */
  readonly mayHaveForgotten: (machine: Machine) => boolean;
  readonly report: (violation: string) => void;
}

export class DeletionCheck {
  private readonly parts: DeletionCheckParts;

  constructor(parts: DeletionCheckParts) {
    this.parts = parts;
  }

  /** Call before machine `name` deletes the blob. */
  async look(name: string, key: BlobKey): Promise<void> {
    const { machines, mayHaveForgotten, report } = this.parts;
    const register = isFragmentId(key.id) ? undefined : this.referrerOf(key.id);
    const deleter = [...machines.values()].find((machine) => machine.name === name);
    if (register === undefined || deleter === undefined) return;
    const owners = this.ownersOf(key.hash);
    const [isHeld, ...held] = await Promise.all([deleter, ...owners].map((one) => holds(one, key)));
    // Ignores a duplicate message.
    if (isHeld !== true) return;
    const what = `${name} deletes blob ${key.id} of ${register.name}`;
    if (owners.includes(deleter)) return report(`${what}, and owns it`);
    const lacking = owners.find((owner, at) => held[at] === false && !mayHaveForgotten(owner));
    if (lacking !== undefined) report(`${what} before ${lacking.name} has it`);
  }

  private referrerOf(id: string): Register | undefined {
    return this.parts.registers.find((register) => {
      if (!register.isQuiet) return false;
      const [value] = outcomeOf(register) ?? [];
      return Bodies.idsIn(value).includes(id);
    });
  }

  /** During a move, only devices that are primaries in both rings count. */
  private ownersOf(hash: number): Machine[] {
    const { ring, machines } = this.parts;
    const idsIn = (view: RingView) => view.primaries(view.partitionOf(hash)).map(({ id }) => id);
    const later = idsIn(ring.after ?? ring);
    return idsIn(ring.before ?? ring)
      .filter((id) => later.includes(id))
      .flatMap((id) => machines.get(id) ?? []);
  }
}

/** Undefined if the device is off or refilling. */
async function holds({ store }: Machine, key: BlobKey): Promise<boolean | undefined> {
  try {
    return store === undefined ? undefined : (await store.statBlob(key)) !== undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
}
