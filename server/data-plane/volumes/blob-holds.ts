/** Holds the blobs that a volume shares with its source object, through a `service` object. */
import type { BlobHolds } from '#block-gateway';
import { isFailure } from '#common';
import type { ObjectService } from '#objects';
import { accountOf } from '#proxy/authenticator';
import { holdContainer } from '../../interfaces/storage-calls.ts';

export function blobHolds(
  objects: ObjectService,
  serviceProject: () => Promise<string>,
): BlobHolds {
  return {
    release: async (name) => {
      const account = accountOf(await serviceProject());
      try {
        const container = await objects.containers.open(account, holdContainer);
        await objects.objects.delete({ container, name });
      } catch (error) {
        if (!isFailure(error, 'missing')) throw error;
      }
    },
  };
}
