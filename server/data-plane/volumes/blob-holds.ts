/** The pins of the blobs that volumes share with objects: objects of the `service` project. */
import type { BlobHolds } from '#block-gateway';
import { isFailure } from '#common';
import type { Container, ObjectService } from '#objects';
import { accountOf } from '#proxy/authenticator';
import { holdContainer, imageContainer } from '../../interfaces/storage-calls.ts';

interface ServiceObjects {
  readonly objects: ObjectService;
  serviceProject(): Promise<string>;
}

export function blobHolds(
  objects: ObjectService,
  serviceProject: () => Promise<string>,
): BlobHolds {
  return {
    release: (name) =>
      ifPresent({ objects, serviceProject }, holdContainer, (container) =>
        objects.objects.delete({ container, name, isOwner: true }),
      ),
  };
}

/** Releases up to 0.5 did not mark these containers. */
export async function markInternalContainers(parts: ServiceObjects): Promise<void> {
  for (const name of [holdContainer, imageContainer])
    await ifPresent(parts, name, parts.objects.containers.makeInternal);
}

async function ifPresent(
  { objects, serviceProject }: ServiceObjects,
  name: string,
  use: (container: Container) => Promise<unknown>,
): Promise<void> {
  const account = accountOf(await serviceProject());
  try {
    await use(await objects.containers.open(account, name));
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
  }
}
