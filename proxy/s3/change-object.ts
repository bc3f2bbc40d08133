/** Changes an object's tags, ACL or lock, without changing its modification time. */
import type { ObjectInfo } from '#objects';
import { withChanges } from './config/bucket-document.ts';
import type { S3Services } from './context.ts';
import type { FoundVersion } from './dispatch/find-object.ts';
import type { UpdateEvent } from './notify/event-names.ts';
import type { S3Request } from './request/request.ts';

export interface ChangeTarget {
  readonly found: FoundVersion;
  readonly event: UpdateEvent;
  /** Lets full devices accept the change, because a deletion may depend on it. */
  readonly frees?: boolean;
  readonly changesLock?: boolean;
  readonly bypassGovernance?: boolean;
  /** As in `UpdateOptions`. */
  readonly sets?: readonly string[];
}

/** `change` may run again, and may throw to refuse. */
export async function changeObject(
  request: S3Request,
  services: S3Services,
  { found, event, ...options }: ChangeTarget,
  change: (present: ObjectInfo) => Readonly<Record<string, string | undefined>>,
): Promise<ObjectInfo> {
  const { container, versionId } = found;
  const { key } = request;
  const update = () =>
    services.objects.objects.update(
      { container, name: key },
      (present) => {
        found.recheck(present);
        return { ...present, system: withChanges(present.system, change(present)) };
      },
      {
        keepModified: true,
        ...options,
        ...(versionId === undefined ? {} : { versionId }),
      },
    );
  const subject = { by: request, container, key, versionId };
  return await services.notifier.updating(subject, event, update);
}
