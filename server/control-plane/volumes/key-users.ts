/** Finds the projects whose disks and images are encrypted with a key, from the volumes' heads. */

import type { Images } from '#cloud/image';
import { Failure, inParallel, isFailure } from '#common';
import type { Identity } from '#core/identity';
import type { Differences } from '#core/operations';
import type { VolumeCalls } from '../../interfaces/storage-calls.ts';

interface KeyUserParts {
  readonly volumes: Pick<VolumeCalls, 'list' | 'get'>;
  readonly identity: Pick<Identity, 'projectIds'>;
  /** Without the image service, an image counts for the project `service`. */
  readonly images: Pick<Images, 'ownersOf'> | undefined;
}

const inFlightMax = 8;

export async function listKeyUsers(keyId: string, parts: KeyUserParts): Promise<(string | null)[]> {
  const users: (string | null)[] = [];
  for (const project of await parts.identity.projectIds()) {
    let marker: string | undefined;
    do {
      const page = await parts.volumes.list(project, marker === undefined ? {} : { marker });
      await inParallel(page.entries, inFlightMax, async ({ id }) => {
        users.push(...(await usersOf(parts, { id, keyId })));
      });
      marker = page.next;
    } while (marker !== undefined);
  }
  return users;
}

/** For the keys that an operator has named, which the key manager does not protect. */
export async function* keepingUsedKeys(keys: Differences, parts: KeyUserParts): Differences {
  for await (const key of keys) {
    const { id, delete: destroy } = key;
    const checked =
      destroy &&
      (async () => {
        if ((await listKeyUsers(id, parts)).length === 0) return await destroy();
        const message = `Volumes or images are encrypted with the key ${id}. Delete them first, or restore its file with: pileus backup review repair`;
        throw new Failure('conflict', 'key-in-use', message);
      });
    yield { ...key, delete: checked };
  }
}

async function usersOf(
  { volumes, images }: KeyUserParts,
  { id, keyId }: { readonly id: string; readonly keyId: string },
): Promise<readonly (string | null)[]> {
  try {
    const { encryption, sealed, project, state } = await volumes.get(id);
    if (encryption?.keyId !== keyId || state === 'deleting') return [];
    if (!sealed || images === undefined) return [project];
    // An image that is being created or deleted has no owner.
    return [null, ...(await images.ownersOf(id))];
  } catch (error) {
    if (isFailure(error, 'missing')) return [];
    // One damaged head keeps the key, and must not block the deletion of every encrypted volume.
    if (isFailure(error, 'corrupt')) return [null];
    throw error;
  }
}
