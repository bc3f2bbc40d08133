/** The rule that a key cannot be deleted while data needs it. */
import type { KeyHolder } from '#core/api';
import type { SecretCore, Tx } from './core.ts';
import { conflict } from './failures.ts';
import { consumersOf } from './rows.ts';
import type { ConsumerRow, SecretRow } from './tables.ts';

/** The consumers of this service are the holders of volume keys. */
export const holderService = 'volume';
export const keyMode = 'xts';

/**
 * Images are not listed, because their holders outlive them. The storage knows which images exist.
 */
const remedies: Readonly<Record<Exclude<KeyHolder['kind'], 'images'>, (id: string) => string>> = {
  volumes: (id) => `volume ${id}. Delete the volume`,
  backups: (id) => `backup ${id}. Delete the backup`,
  'operator-backups': (id) =>
    `the operator's backups of volume ${id.replace(/\/.*/, '')}. Ask the operator to delete them`,
};

const remedyFor = ({ name, kind, target }: ConsumerRow): string | undefined =>
  name === holderService ? new Map(Object.entries(remedies)).get(kind)?.(target) : undefined;

/** Only a key that has had a holder has a copy. Other secrets may have any consumers. */
export const isVolumeKey = async (core: SecretCore, id: string): Promise<boolean> =>
  (await core.keyCopies.find(id)) !== undefined;

/**
 * Asks the storage, and returns the check for the transaction that deletes the secret. A new user
 * of a key is made from an existing user, so no user appears between the query and the check.
 */
export async function prepareKeyCheck(
  core: SecretCore,
  row: SecretRow,
): Promise<(tx: Tx) => Promise<void>> {
  const consumers = await consumersOf(core.db, row.id);
  const isHeld =
    consumers.some(({ name }) => name === holderService) && (await isVolumeKey(core, row.id));
  const users = isHeld || row.mode === keyMode ? await core.keyUsers(row.id) : [];
  const refuse = (what: string) => conflict(`Secret ${row.id} is the encryption key of ${what}.`);
  return async (tx) => {
    const [remedy] = isHeld
      ? (await consumersOf(tx, row.id)).flatMap((one) => remedyFor(one) ?? [])
      : [];
    if (remedy !== undefined) throw refuse(`${remedy} first`);
    const other = users.find((one) => one !== null && one !== row.project_id);
    if (other !== undefined)
      throw refuse(
        `disks or images of project ${other}. Ask the operator to have those replaced or deleted first`,
      );
    if (users.length > 0)
      throw refuse("images, or of servers' disks or undo points. Delete those first");
  };
}
