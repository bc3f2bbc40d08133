/** The pins of the blobs that volumes share with objects: objects of the `service` project. */
import type { BlobHolds } from '#block-gateway';
import { isFailure, type Undo } from '#common';
import { retry } from '#common/time/retry';
import type { Container, ObjectService } from '#objects';
import { accountOf } from '#proxy/authenticator';
import { holdContainer, imageContainer } from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';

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

/** Earlier releases did not mark them. The control plane and a quorum may be long in coming. */
export function markInternalContainers(
  parts: ServiceObjects,
  { clock, log }: Pick<ServerContext, 'clock' | 'log'>,
  opened: Undo,
): void {
  const closing = new AbortController();
  opened.add(() => closing.abort());
  const backoff = { clock, firstMs: 1_000, maxMs: 30_000, attemptsMax: Number.POSITIVE_INFINITY };
  const isRetryable = (error: unknown) => isFailure(error);
  retry({ ...backoff, isRetryable, signal: closing.signal }, async () => {
    for (const name of [holdContainer, imageContainer])
      await ifPresent(parts, name, parts.objects.containers.makeInternal);
  }).catch((err: unknown) => {
    if (!closing.signal.aborted)
      log.error({ err }, 'cannot mark the buckets of volumes and images as internal');
  });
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
