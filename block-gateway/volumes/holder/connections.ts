/**
 * The NBD connections at this gateway that prevent a volume's deletion, read-only connections
 * included. Guests are left out: the volume and compute services record their attachments.
 */
import { Failure } from '#common';
import { missingVolume } from '../../engine/head/head-row.ts';
import type { DeleteVolume } from '../service.ts';

export const sparesClients = (how: DeleteVolume) =>
  how.force !== true || how.unlessConnected === true;

export class Connections {
  private readonly open = new Map<string, Set<object>>();
  /** One entry for each deletion in progress. */
  private readonly deletions = new Set<{ readonly volume: string }>();

  /** Returns the function that removes the connection, which may be called repeatedly. */
  add(volume: string): () => void {
    if ([...this.deletions].some((one) => one.volume === volume)) throw missingVolume(volume);
    const connection = {};
    const known = this.open.get(volume) ?? new Set();
    this.open.set(volume, known.add(connection));
    return () => {
      if (known.delete(connection) && known.size === 0) this.open.delete(volume);
    };
  }

  among(volumes: readonly string[]): string[] {
    return volumes.filter((volume) => this.open.has(volume));
  }

  /** Fails if the volume has a connection, and admits no connection until `remove` completes. */
  async whileUnconnected(volume: string, remove: () => Promise<void>): Promise<void> {
    if (this.open.has(volume)) throw connectedFailure(volume);
    const deletion = { volume };
    this.deletions.add(deletion);
    try {
      await remove();
    } finally {
      this.deletions.delete(deletion);
    }
  }
}

export function connectedFailure(volumeId: string): Failure {
  const message = 'The volume is in use by an NBD or iSCSI client. Detach it first';
  return new Failure('conflict', 'volume-in-use', message, { facts: { volumeId } });
}
