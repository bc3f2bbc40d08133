/**
 * The members' current addresses. A member states a new address before the controller can record
 * it, and possibly before there is a quorum.
 */
import { type BaseAddress, isSameBaseAddress } from '../../ports.ts';
import { type MemberEntry, withAddress } from '../../record/cluster-record.ts';

interface Stated {
  readonly address: BaseAddress;
  /** The address that the record had when the member stated the new address. */
  readonly replaces: BaseAddress;
}

export class AddressBook {
  private readonly self: MemberEntry;
  private readonly stated = new Map<string, Stated>();

  constructor(self: MemberEntry) {
    this.self = self;
  }

  /** Overrides the entry's address until the record changes it. */
  learn(recorded: MemberEntry, address: BaseAddress): void {
    this.stated.set(recorded.id, { address, replaces: recorded });
  }

  /**
   * The moved entries that the controller can record. The ring tells machines apart by address, so
   * a move to an address that another member still has in the record must wait.
   */
  findMoves(
    members: readonly MemberEntry[],
    isReachable: (name: string) => boolean,
  ): MemberEntry[] {
    let moves = this.locate(members).filter(
      (one) => !members.includes(one) && isReachable(one.name),
    );
    for (;;) {
      const after = members.map((member) => moves.find(({ id }) => id === member.id) ?? member);
      const distinct = moves.filter(
        (move) => !after.some((other) => other !== move && isSameBaseAddress(other, move)),
      );
      if (distinct.length === moves.length) return moves;
      moves = distinct;
    }
  }

  /** The entries at their current addresses. An entry that has not moved is returned itself. */
  locate(members: readonly MemberEntry[]): MemberEntry[] {
    return members.map((entry) => {
      if (entry.id === this.self.id) return withAddress(entry, this.self);
      const stated = this.stated.get(entry.id);
      if (stated !== undefined && isSameBaseAddress(stated.replaces, entry))
        return withAddress(entry, stated.address);
      this.stated.delete(entry.id);
      return entry;
    });
  }
}
