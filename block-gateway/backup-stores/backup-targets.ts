/** Resolves a backup's container of the form `TARGET:BUCKET`, and checks who may use it. */
import { Failure } from '#common';
import {
  allowsBucket,
  type BackupBucket,
  type BackupTargets,
  servesProject,
} from '#common/http/s3-targets';

/** Only valid S3 bucket names, so that a signed request cannot reach another path. */
const bucketName = /^[a-z0-9](?:[a-z0-9-]|\.(?!\.)){1,61}[a-z0-9]$/;

/** Undefined for a plain container name, which has no colon. */
export function findBackupBucket(
  targets: BackupTargets,
  container: string,
): BackupBucket | undefined {
  const cut = container.indexOf(':');
  if (cut < 0) return undefined;
  const name = container.slice(0, cut);
  const target = Object.hasOwn(targets, name) ? targets[name] : undefined;
  const bucket = container.slice(cut + 1);
  if (target === undefined)
    throw invalidTarget(
      `there is no backup target ${name}; ask the operator for the configured targets`,
    );
  if (!bucketName.test(bucket))
    throw invalidTarget(
      `${bucket} is not a valid bucket name; use 3 to 63 lower-case letters, digits, dots and hyphens`,
    );
  return { target, bucket };
}

/** Throws `invalid` if the project may not create a backup there. */
export function checkBackupBucket(
  targets: BackupTargets,
  project: string,
  container: string,
): void {
  const destination = findBackupBucket(targets, container);
  if (destination === undefined) return;
  // The message for an unknown target, so that other projects' targets stay hidden.
  if (!servesProject(destination.target, project))
    throw invalidTarget(
      `there is no backup target ${container.slice(0, container.indexOf(':'))}; ask the operator for the configured targets`,
    );
  if (!allowsBucket(destination, project))
    throw invalidTarget(
      `this project may not use bucket ${destination.bucket} of that target; ask the operator for the allowed buckets`,
    );
}

function invalidTarget(why: string): Failure {
  return new Failure('invalid', 'bad-backup-place', why);
}
