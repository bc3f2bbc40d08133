/** Finds the stored policies and ACLs that allow less than in release 0.4, for `doctor`. */
import { type Container, signingKeyNames, versioningOf } from '#objects';
import { withProjectId } from '../s3/access/account-number.ts';
import { areAclsEnabled, rightsOf } from '../s3/access/bucket-rights.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import type { Statement } from '../s3/access/policy-types.ts';
import { signerOf } from '../swift/access/signing-keys.ts';
import { decodedEntry, entriesOf, readAclField, writeAclField } from './entries.ts';
import { isAboutUsersOf, trustStatementsOf } from './policy-views.ts';

/** Each text says what is refused now, and how to allow it again. */
export function changedMeaningsOf(bucket: Container): string[] {
  return [ofRoles, ofVersions, ofProjects, ofRanges, ofSigners].flatMap((of) => of(bucket) ?? []);
}

const aclEntriesOf = ({ system }: Container): string[] =>
  [readAclField, writeAclField].flatMap((field) => entriesOf(system, field));

function ofRoles(bucket: Container): string | undefined {
  // A word without a colon is a role or the name of a project.
  const words = aclEntriesOf(bucket).filter((entry) => !/^\.|^AUTH_|:/.test(decodedEntry(entry)));
  if (words.length === 0) return undefined;
  return `a role in its container ACL (${[...new Set(words)].join(', ')}) now admits only users of its own project. To admit another project, add PROJECT_ID:*`;
}

function ofVersions(bucket: Container): string | undefined {
  if (versioningOf(bucket) === 'off') return undefined;
  const rights = rightsOf(bucket);
  const hasWriters = rights.acl.grants.some(
    ({ grantee, permission }) =>
      (permission === 'WRITE' || permission === 'FULL_CONTROL') &&
      grantee.id !== ownerId(bucket.account) &&
      grantee.group !== 'LogDelivery',
  );
  const remedy = 'Allow that in the bucket policy if it is needed';
  if (aclEntriesOf(bucket).length > 0)
    return `its container ACL no longer lets anyone list, read or delete versions by their ID. ${remedy}`;
  if (!hasWriters || !areAclsEnabled(rights)) return undefined;
  return `the permission WRITE in its ACL no longer lets anyone delete versions by their ID. ${remedy}`;
}

const namesProject = ({ allows, principals }: Statement): boolean =>
  allows &&
  principals?.inverted === false &&
  (principals.canonical.length > 0 ||
    principals.aws.some((name) => /^[\w-]+$|:root$|^arn:aws:iam:::user\//.test(name)));

function ofProjects(bucket: Container): string | undefined {
  const statement = rightsOf(bucket).policy.find(namesProject);
  if (statement === undefined) return undefined;
  return `statement ${statement.position} of its policy names a project, and now allows each of that project's users only what the user's own role or IAM policies include. To allow more, name the user`;
}

function ofRanges(bucket: Container): string | undefined {
  const { policy, isPolicyPublic, publicAccess } = rightsOf(bucket);
  const hasSources = policy.some(
    ({ allows, conditions }) =>
      allows && conditions.some(({ key }) => /^aws:(source|userid)/.test(key)),
  );
  if (!isPolicyPublic || !hasSources || !publicAccess.restrictPublicBuckets) return undefined;
  return 'its policy counts as public, as address ranges of more than a /8 now do, so RestrictPublicBuckets refuses callers of other projects. Narrow the conditions, or turn that setting off';
}

function ofSigners(bucket: Container): string | undefined {
  const project = ownerId(bucket.account);
  const isOfProject = (name: string) => withProjectId(name, [project]).includes(project);
  const statement = rightsOf(bucket).policy.find(
    (each) =>
      !each.allows &&
      (isAboutUsersOf(project, each) ||
        (each.principals?.inverted === false && each.principals.aws.some(isOfProject))),
  );
  if (statement === undefined) return undefined;
  const hasOldKey = signingKeyNames.some(
    (name) => bucket.metadata[name] && signerOf(bucket, name) === 'any user',
  );
  const urls = hasOldKey
    ? "all temporary URLs, until the container's key is set again by a user whom it does not deny"
    : "temporary URLs that are signed with the account's key";
  return `statement ${statement.position} of its policy denies users of its project, and now also applies to their service accounts and to ${urls}`;
}

export function changedMeaningOfTrust(text: string): string | undefined {
  const statement = trustStatementsOf(text).find(
    (each) => namesProject(each) || (each.allows && each.principals?.everyone === true),
  );
  if (statement === undefined) return undefined;
  return `statement ${statement.position} of its trust policy names a project or everybody, and no longer admits Keystone users who are only readers. To admit one, name the user`;
}
