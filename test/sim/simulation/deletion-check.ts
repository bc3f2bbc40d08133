/**
 * Looks at devices the moment one of them is told to delete a blob that a row refers to. Only a device that does not own it may do so, and only when every
 * owner has it. Later repairs would hide a copy that went too early, and the next write of the row a blob that is gone.
 */
import { isFragmentId } from '#cluster';
import { isFailure } from '#common';
import type { RingView } from '#ring';
import type { BlobKey } from '#wire';
import type { Machine } from './machine.ts';
import { outcomeOf } from './record.ts';
import { Bodies, type Register } from './registers.ts';

export interface DeletionCheckParts {
  /** In force at the moment. */
  readonly ring: RingView & { readonly before?: RingView; readonly after?: RingView };
  readonly machines: ReadonlyMap<number, Machine>;
  readonly registers: readonly Register[];
  /** Its disk may have rotted or been swapped since it was last asked. */
  readonly mayHaveForgotten: (machine: Machine) => boolean;
  readonly report: (violation: string) => void;
}

export class DeletionCheck {
  private readonly parts: DeletionCheckParts;

  constructor(parts: DeletionCheckParts) {
    this.parts = parts;
  }

  /** Before `name` deletes it. */
  async look(name: string, key: BlobKey): Promise<void> {
    const { machines, mayHaveForgotten, report } = this.parts;
    const register = isFragmentId(key.id) ? undefined : this.referrerOf(key.id);
    const deleter = [...machines.values()].find((machine) => machine.name === name);
    if (register === undefined || deleter === undefined) return;
    const owners = this.ownersOf(key.hash);
    const [isHeld, ...held] = await Promise.all([deleter, ...owners].map((one) => holds(one, key)));
    // A message that comes a second time.
    if (isHeld !== true) return;
    const what = `${name} deletes blob ${key.id} of ${register.name}`;
    if (owners.includes(deleter)) return report(`${what}, and owns it`);
    const lacking = owners.find((owner, at) => held[at] === false && !mayHaveForgotten(owner));
    if (lacking !== undefined) report(`${what} before ${lacking.name} has it`);
  }

  private referrerOf(id: string): Register | undefined {
    return this.parts.registers.find((register) => {
      if (register.isAvailable || !register.isQuiet) return false;
      const [value] = outcomeOf(register) ?? [];
      return Bodies.idsIn(value).includes(id);
    });
  }

  /** While a replica moves: those who own it before and after. */
  private ownersOf(hash: number): Machine[] {
    const { ring, machines } = this.parts;
    const idsIn = (view: RingView) => view.primaries(view.partitionOf(hash)).map(({ id }) => id);
    const later = idsIn(ring.after ?? ring);
    return idsIn(ring.before ?? ring)
      .filter((id) => later.includes(id))
      .flatMap((id) => machines.get(id) ?? []);
  }
}

/** Undefined of one that is off or being refilled. */
async function holds({ store }: Machine, key: BlobKey): Promise<boolean | undefined> {
  try {
    return store === undefined ? undefined : (await store.statBlob(key)) !== undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
}
