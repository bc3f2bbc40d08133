/**
 * Checks that acknowledged rows are on a majority when a device reports its refill complete. It
 * serves reads from then on, and later repair would hide a gap.
 */

import { KeyHasher } from '#quorum';
import { compareVersions, type Version } from '#wire';
import { salt } from './api-node.ts';
import type { DeletionCheckParts } from './deletion-check.ts';
import type { Register } from './registers.ts';

type RefillCheckParts = Omit<DeletionCheckParts, 'mayHaveForgotten'>;

export class RefillCheck {
  private readonly parts: RefillCheckParts;
  private readonly hasher = new KeyHasher(salt);

  constructor(parts: RefillCheckParts) {
    this.parts = parts;
  }

  async look(name: string): Promise<void> {
    for (const register of this.parts.registers)
      if (register.isQuiet) await this.inspect(register, name);
  }

  private async inspect(register: Register, name: string): Promise<void> {
    const { ring: view, machines, report } = this.parts;
    // During a move, earlier writes are on a majority of the old primaries.
    const ring = view.before ?? view;
    const { changes } = register;
    const hash = this.hasher.ofPartition('object', register.partition);
    const owners = ring
      .primaries(ring.partitionOf(hash))
      .flatMap(({ id }) => machines.get(id) ?? []);
    if (!owners.some((owner) => owner.name === name)) return;
    const versions: (Version | undefined)[] = [];
    for (const owner of owners) {
      // A device that is off or unreadable may have the row.
      if (owner.store === undefined) return;
      try {
        const row = await owner.store.readRow({ ...register.ref, hash }, { body: false });
        versions.push(row?.version);
      } catch {
        return;
      }
    }
    if (register.changes !== changes || !register.isQuiet) return;
    const newest = versions.reduce((a, b) => (isNewer(b, a) ? b : a), undefined);
    const holders = versions.filter((one) => newest !== undefined && !isNewer(newest, one)).length;
    if (newest !== undefined && holders <= owners.length / 2)
      report(`${name} was refilled while ${register.name} was on ${holders} of ${owners.length}`);
  }
}

function isNewer(one: Version | undefined, other: Version | undefined): boolean {
  if (one === undefined) return false;
  return other === undefined || compareVersions(one, other) > 0;
}
