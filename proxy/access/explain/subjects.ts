/** The callers for whom a bucket's access is listed: one for each way of granting it. */
import { type Account, accountKeysFor, type Container, signingKeyNames } from '#objects';
import { type Identity, memberOf } from '../../authenticator.ts';
import { rightsOf } from '../../s3/access/bucket-rights.ts';
import { ownerId } from '../../s3/access/owner-id.ts';
import { accountRights, readAccountAcl } from '../../swift/access/account-acl.ts';
import { signerOf } from '../../swift/access/signing-keys.ts';
import { type AccessRules, type Caller, rulesOf } from '../caller.ts';
import { decodedEntry, entriesOf, isPublicEntry, readAclField, writeAclField } from '../entries.ts';

export interface Who {
  readonly kind:
    | 'anyone'
    | 'any-user'
    | 'administrators'
    | 'role'
    | 'user'
    | 'user-id'
    | 'project'
    | 'iam-user'
    | 'iam-role'
    | 'referrer'
    | 'temporary-url'
    | 'named';
  readonly name: string;
}

export interface Subject {
  readonly who: Who;
  readonly caller: Caller;
  readonly api: 's3' | 'swift';
}

export const subjectOf = (kind: Who['kind'], name: string, identity?: Identity): Subject => ({
  who: { kind, name },
  caller: { identity, referer: undefined },
  api: 's3',
});

/** No project has this ID. */
const stranger = memberOf('-');

/** What these two subjects may do, everybody else may too. */
export const generalSubjects: readonly Subject[] = [
  subjectOf('anyone', ''),
  subjectOf('any-user', '', stranger),
];

export function roleSubjects({ account }: Container, rules: AccessRules): Subject[] {
  const defaults = rulesOf({ identity: undefined, referer: undefined });
  const added = (['operators', 'readers', 'systemReaders', 'resellers'] as const).flatMap((kind) =>
    [...rules[kind]].filter((role) => !defaults[kind].has(role)),
  );
  // `member` stands for the other default operator roles, as long as it is an operator role.
  const operators = rules.operators.has('member') ? [] : [...rules.operators];
  const roles = new Set(['member', ...operators, 'reader', ...added]);
  const member = memberOf(ownerId(account));
  return [
    subjectOf('administrators', '', { ...stranger, reseller: true }),
    ...[...roles].map((role) => subjectOf('role', role, { ...member, roles: [role] })),
  ];
}

export function aclSubjects(bucket: Container, account: Account, rules: AccessRules): Subject[] {
  const entries = [readAclField, writeAclField].flatMap((field) => entriesOf(bucket.system, field));
  const grantees = rightsOf(bucket).acl.grants.flatMap(({ grantee: { id } }) =>
    id === undefined || id === ownerId(bucket.account) ? [] : [id],
  );
  const acl = readAccountAcl(account);
  const ofAccount = accountRights.flatMap((right) =>
    (acl[right] ?? []).map((name) => {
      const rights = new Map([[bucket.account, right]]);
      return bySwift('named', name, { identity: stranger, rights, rules });
    }),
  );
  return [
    ...[...new Set(entries)].flatMap((entry) => entrySubjects(entry, bucket, rules)),
    ...[...new Set(grantees)].map((id) => subjectOf('project', id, memberOf(id))),
    ...ofAccount,
    ...signerSubjects(bucket, account),
  ];
}

const bySwift = (kind: Who['kind'], name: string, caller: Partial<Caller>): Subject => ({
  who: { kind, name },
  caller: { identity: undefined, referer: undefined, ...caller },
  api: 'swift',
});

function entrySubjects(stored: string, { account }: Container, rules: AccessRules): Subject[] {
  if (stored.startsWith('.')) {
    if (stored === '.r:*' || !isPublicEntry(stored)) return [];
    const host = stored.slice('.r:'.length);
    return [bySwift('referrer', host, { referer: `https://${host.replace(/^\./, 'www.')}/` })];
  }
  if (isPublicEntry(stored)) return [];
  const entry = decodedEntry(stored);
  const cut = entry.indexOf(':');
  const role = entry.toLowerCase();
  if (rules.operators.has(role) || rules.readers.has(role))
    return [subjectOf('role', entry, { ...memberOf(ownerId(account)), roles: [entry] })];
  const [project, user] =
    cut < 0 ? [ownerId(entry), '*'] : [entry.slice(0, cut), entry.slice(cut + 1)];
  const identity = {
    ...{ ...stranger, domainId: 'default' },
    ...(project !== '*' && { projectId: project, projectName: project }),
    ...(user !== '*' && { userId: user, userName: user }),
    // The entry may name the bucket's own project, whose roles are listed separately.
    roles: entry.startsWith('AUTH_') ? ['member'] : [],
  };
  if (project === '*') return [subjectOf('user-id', user, identity)];
  if (cut >= 0)
    return [
      subjectOf(user === '*' ? 'project' : 'named', user === '*' ? project : entry, identity),
    ];
  // A single word is a project's name, or a role of the operator's own making.
  const holder = { ...memberOf(ownerId(account)), roles: [entry] };
  return [subjectOf('named', entry, entry.startsWith('AUTH_') ? identity : holder)];
}

function signerSubjects(bucket: Container, whole: Account): Subject[] {
  const { name: account, metadata } = whole;
  return signingKeyNames.flatMap((name) => {
    const own = { account, container: bucket.name, signer: signerOf(bucket, name) };
    const grants = [
      ...(bucket.metadata[name] ? [own] : []),
      ...(accountKeysFor(bucket, metadata)[name]
        ? [{ account, signer: signerOf(whole, name) }]
        : []),
    ];
    return grants.map((grant) => bySwift('temporary-url', '', { grant }));
  });
}
