/** One machine's part in a replacement of the master key. Members call each other's key holders. */
import type { Random } from '#common';
import { decodeRecordCopy, readCurrentCopy } from '#membership/disks/record-copies';
import { deviceName } from '#membership/folder/device-name';
import type { DataPlaneParts } from '../parts.ts';

export interface KeyHolder {
  /**
   * Proves that this machine can open a new key, and keeps the key ready. `wrapped` is the key's
   * file under Vault.
   */
  prepare(id: string, wrapped: string | undefined): Promise<void>;
  /** What this machine still lacks for that key, if anything. */
  findLack(id: string): Promise<string | undefined>;
}

/** The machines that hold the keys. */
export interface KeyHolders {
  list(): readonly { readonly name: string; readonly holder: KeyHolder }[];
  /** The file is durable when the call resolves, and no machine uses it before that. */
  addFile(path: string, text: string): Promise<void>;
}

export function ownKeyHolder(
  parts: Pick<DataPlaneParts, 'folder' | 'masterKeys' | 'membership'>,
  random: Random,
): KeyHolder {
  const { folder, masterKeys, membership } = parts;
  return {
    async prepare(id, wrapped) {
      if (wrapped === undefined) return;
      const { unwrapKey } = await import('#membership/keys/vault');
      masterKeys.handOver(await unwrapKey(wrapped, id), random);
    },
    async findLack(id) {
      if (!masterKeys.holds(id)) return 'does not have the new key yet';
      const former = masterKeys.chain('fresh').slice(1);
      for (const device of [...membership.local.keys()].map(deviceName)) {
        const copy = await readCurrentCopy(folder, folder.path('devices', device));
        if (copy !== undefined && decodeRecordCopy(copy, former) !== undefined)
          return `has not yet rewritten the copy of the keys on device ${device}`;
      }
      return undefined;
    },
  };
}
