/**
 * The storage's copy of a share's name and access, in the record of its attachment. A restored
 * database is older than the copy, so the higher revision wins.
 */
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { tryParseJson } from '#common';
import { updateRows } from '#core/state';
import type { Tx } from '../database.ts';
import type { VolumeEngine } from '../engine.ts';
import { type ShareRow, type ShareTerms, termsOf } from './share-rules.ts';

/** docs/formats/volume-attachment.md */
const ShareRecord = Type.Object({
  share: Type.Object({
    name: Type.String(),
    revision: Type.Integer(),
    slot: Type.Integer(),
    smb: Type.Boolean(),
    networks: Type.Array(Type.String()),
  }),
});

export type StoredShare = Static<typeof ShareRecord>['share'];

export interface ShareStores {
  readonly engine: VolumeEngine;
  change(work: (transaction: Tx) => Promise<void>): Promise<void>;
}

export function storedShareIn({ record }: { readonly record?: string }): StoredShare | undefined {
  const parsed = tryParseJson(record ?? '');
  return Value.Check(ShareRecord, parsed) ? parsed.share : undefined;
}

/** Creates the share's attachment, and makes the copy and the row agree. Returns the new row. */
export async function reconcileShare(stores: ShareStores, row: ShareRow): Promise<ShareRow> {
  const { id, share_name: name } = row;
  const { revision, slot, smb, networks, isStored } = termsOf(row);
  const recordOf = (change: Partial<StoredShare>) =>
    JSON.stringify({ share: { name, revision, slot, smb, networks, ...change } });
  // Only a deletion removes the attachment, so a restore has undone a deletion if it is missing.
  const ifMissing = recordOf(isStored ? { revision: revision + 1, networks: [] } : {});
  const attachment = { id, volume: id, note: 'share' };
  const present = await stores.engine.attach({ ...attachment, record: ifMissing });
  const stored = storedShareIn(present);
  if (stored !== undefined && stored.revision > revision)
    return await amend(stores, row, {
      revision: stored.revision,
      smb: stored.smb,
      networks: stored.networks,
    });
  if (present.record !== recordOf({}))
    await stores.engine.attach({ ...attachment, record: recordOf({}), replaces: true });
  return isStored ? row : await amend(stores, row, {});
}

/** Leaves a row that a request has changed meanwhile. */
async function amend(stores: ShareStores, row: ShareRow, change: Partial<ShareTerms>) {
  const share_json = JSON.stringify({ ...termsOf(row), ...change, isStored: true });
  await stores.change(async (transaction) => {
    const unchanged = { id: row.id, share_json: row.share_json };
    await updateRows(transaction, 'volume', unchanged, { share_json });
  });
  return { ...row, share_json };
}
