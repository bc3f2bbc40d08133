/**
 * Write-back for a local guest that is its volume's only writer. Its unflushed writes may end with
 * the guest, but must not be lost to a takeover while the guest runs.
 *
 * Invariant: while the guest has an acknowledged, unflushed write, the head row names its
 * credential, and other gateways do not take the volume over.
 */
import { Gate } from '#common';
import type { HeldVolume, NbdWriter } from '../volumes/holder/held-volume.ts';

export class WriteBack {
  readonly writers = new Set<NbdWriter>();
  guest: NbdWriter | undefined;
  private readonly volume: HeldVolume;
  private readonly updates = new Gate({ name: 'write-back', inFlightMax: 1, waitingMax: 4096 });
  /** The credentials that the head row may name, counting changes whose outcome is unknown. */
  private readonly named = new Set<string>();

  constructor(volume: HeldVolume) {
    this.volume = volume;
    if (volume.head.writeBack !== undefined) this.named.add(volume.head.writeBack);
  }

  /** While the head names another attachment, a forced detach would not fence this writer. */
  excludes({ credential }: NbdWriter): boolean {
    return [...this.named].some((named) => named !== credential);
  }

  /** Updates the head row to match `writers`. After a failure, all writers get write-through. */
  update(): Promise<void> {
    return this.updates.within(async () => {
      const guest = this.soleGuest();
      if (guest === undefined ? this.named.size === 0 : guest === this.guest) return;
      this.guest = undefined;
      if (guest === undefined || this.excludes(guest)) await this.volume.flush();
      await this.name(guest?.credential);
      this.guest = guest;
    });
  }

  private async name(credential: string | undefined): Promise<void> {
    if (credential !== undefined) this.named.add(credential);
    await this.volume.change(({ writeBack: _before, ...head }) =>
      credential === undefined ? head : { ...head, writeBack: credential },
    );
    for (const named of this.named) if (named !== credential) this.named.delete(named);
  }

  private soleGuest(): NbdWriter | undefined {
    const [only, second] = this.writers;
    const isHere = only !== undefined && isMemberGuest(only) && only.client.via === undefined;
    return isHere && second === undefined ? only : undefined;
  }
}

/** Whether the writer is a guest on the machine of the gateway that it connected to. */
export const isMemberGuest = ({ client }: NbdWriter): boolean =>
  client.host !== undefined && client.remote !== true;
