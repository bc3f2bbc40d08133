/** The volume service's part in a recovery. */
import type { Difference, Differences } from '#core/operations';
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { findRow } from '../rows.ts';
import { recoveredConnector } from './compare-attachments.ts';
import { compareBackups } from './compare-backups.ts';
import { compareVolumes } from './compare-volumes.ts';
import type { ComparisonParts, StoredVolume } from './comparison.ts';
import { compareOffers } from './restored-offers.ts';
import { findUnknownVolume } from './unknown-volumes.ts';

export interface VolumeRecovery {
  compare(parts: ComparisonParts): Differences;
  /** For a stored volume that is no server's disk or image. Undefined if it has a row. */
  findUnknown(parts: ComparisonParts, stored: StoredVolume): Promise<Difference | undefined>;
  /** The volumes that have data according to the database. */
  recordedIds(): Promise<string[]>;
  hasAttachment(id: string): Promise<boolean>;
  /** A server's attachments that a repair has added. */
  recoveredAttachments(server: {
    readonly id: string;
    readonly project_id: string;
  }): Promise<
    readonly { readonly id: string; readonly volume_id: string; readonly size_gib: number }[]
  >;
}

export function volumeRecovery(core: VolumeCore): VolumeRecovery {
  return {
    // Backups first: they account for pins and old keys of volumes.
    async *compare(parts) {
      yield* compareBackups({ ...parts, core });
      yield* compareVolumes({ ...parts, core });
      yield* compareOffers(core);
    },
    findUnknown: (parts, stored) => findUnknownVolume({ ...parts, core }, stored),
    recoveredAttachments: (server) =>
      core.db
        .selectFrom('volume_attachment as attachment')
        .innerJoin('volume', 'volume.id', 'attachment.volume_id')
        .select(['attachment.id', 'attachment.volume_id', 'volume.size_gib'])
        .where('attachment.server_id', '=', server.id)
        .where('volume.project_id', '=', server.project_id)
        .where('attachment.connector_json', '=', recoveredConnector)
        .execute(),
    recordedIds: async () =>
      (await findRows(core.db, 'volume', { made: 1 }, ['id'])).map(({ id }) => id),
    hasAttachment: async (id) => (await findRow(core.db, 'volume_attachment', id)) !== undefined,
  };
}
