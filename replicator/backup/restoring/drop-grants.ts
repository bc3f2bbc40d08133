/** A backup does not know which of a bucket's grants have been revoked since. */
import { aclField, type Fields } from '#objects';

const policyField = 's3-policy';
const grantFields = [policyField, aclField, 'read-acl', 'write-acl', 's3-website'];

/** Keeps the policy's Deny statements. The objects' ACLs stay stored, and are not evaluated. */
export function withoutGrants(system: Fields): Fields {
  // The cast is safe: S3 validated the policy before it was stored.
  type Statement = { readonly Effect: string };
  const policy = JSON.parse(system[policyField] ?? '{}') as { Statement?: Statement | Statement[] };
  const denials = [policy.Statement ?? []].flat().filter(({ Effect }) => /^deny$/i.test(Effect));
  return {
    ...Object.fromEntries(Object.entries(system).filter(([field]) => !grantFields.includes(field))),
    ...(denials.length > 0 && { [policyField]: JSON.stringify({ ...policy, Statement: denials }) }),
    's3-ownership': 'BucketOwnerEnforced',
  };
}
