/** The step before an object gets an ACL. */
import { type Acl, type Container, privateObjectsField } from '#objects';
import { withChanges } from '../config/bucket-document.ts';
import type { S3Services } from '../context.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { isPublicAcl } from './acl.ts';
import { rightsOf } from './bucket-rights.ts';

/** Invariant: a bucket stops being shown as private before a stranger can read an object. */
export async function admitObjectAcl(
  { buckets }: S3Services,
  bucket: Container,
  acl: Acl,
): Promise<void> {
  if (!isPublicAcl(acl)) return;
  if (rightsOf(bucket).publicAccess.blockPublicAcls) throw new S3Failure('AccessDenied');
  if (bucket.system[privateObjectsField] === undefined) return;
  const decide = ({ system }: Container) => ({
    system: withChanges(system, { [privateObjectsField]: undefined }),
  });
  await buckets.update(bucket, decide, { frees: true });
}
