/** Each rule of the decision on access, with the reason that it gives. */
import { describe, expect, test } from 'vitest';
import { withCode, withMessage } from '#common/testing/failures';
import { type Container, encodeAcl, type Fields, type ObjectInfo } from '#objects';
import { type Identity, memberOf } from '../authenticator.ts';
import { MatchBudget } from '../s3/access/glob.ts';
import { Permit } from '../s3/dispatch/permit.ts';
import { requestOf } from '../s3/testing/request-of.ts';
import type { Action } from './action-table.ts';
import type { Principal } from './caller.ts';
import { type Caller, type Grant, rulesOf } from './caller.ts';
import { decide } from './decide.ts';
import type { Resource } from './decision.ts';

const account = 'AUTH_blue';
const [owner, stranger] = [memberOf('blue'), memberOf('red')];
const roleless = (identity: Identity) => ({ ...identity, roles: [] });
const everything = ['arn:aws:s3:::b', 'arn:aws:s3:::b/*'];
const policy = (Effect: string, more: object = {}) =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect, Action: 's3:*', Resource: everything, ...more },
  });
const iam = (identity: Identity, ...policies: string[]) => ({ ...identity, policies });
const allowing = (Principal: unknown) => ({ 's3-policy': policy('Allow', { Principal }) });
const toRed = allowing({ AWS: 'arn:aws:iam::red:root' });
const denying = { 's3-policy': policy('Deny', { Principal: '*' }) };
const restricted = { 's3-public-access-block': 'RestrictPublicBuckets' };
const ignoring = { 's3-public-access-block': 'IgnorePublicAcls' };
type AclGrant = Parameters<typeof encodeAcl>[0]['grants'][number];
const acl = (grantee: AclGrant['grantee'], permission: AclGrant['permission']) => ({
  's3-acl': encodeAcl({ owner: 'blue', grants: [{ grantee, permission }] }),
});
const everyone = { group: 'AllUsers' } as const;

const bucketOf = (system: Fields): Container => ({
  account,
  name: 'b',
  id: 'id',
  createdUs: 0,
  modifiedUs: 0,
  policy: '',
  shards: 1,
  metadata: {},
  system,
});

function objectOf(system: Fields): Resource['object'] {
  const none = { metadata: {}, headers: {}, checksums: {} };
  const info: ObjectInfo = {
    name: 'k',
    kind: 'plain',
    size: 0,
    etag: '',
    contentType: '',
    modifiedUs: 0,
    system,
    ...none,
  };
  return { key: 'k', info };
}

interface Asked extends Partial<Resource> {
  readonly system?: Fields;
  readonly action?: Action;
  readonly api?: Principal['api'];
  readonly caller?: Partial<Caller>;
  readonly principal?: Partial<Principal>;
}

function decisionOf(identity: Identity | undefined, asked: Asked) {
  const {
    system = {},
    action = 's3:GetObject',
    api = 's3',
    caller,
    principal,
    ...resource
  } = asked;
  return decide(
    {
      caller: { identity, referer: undefined, ...caller },
      api,
      conditions: () => () => undefined,
      ...principal,
    },
    action,
    { account, bucket: bucketOf(system), object: { key: 'k' }, ...resource },
  );
}

/** The effect, and the rule, the set of actions or the kind of reason. */
function ask(identity: Identity | undefined, asked: Asked = {}): string {
  const { effect, reason } = decisionOf(identity, asked);
  return `${effect} ${'rule' in reason ? reason.rule : 'set' in reason ? reason.set : reason.by}`;
}

const noGrant = 'none no-grant';

test('an internal bucket admits only cloud administrators', () => {
  const system = { internal: '', ...allowing('*') };
  for (const identity of [owner, iam(owner, policy('Allow')), stranger, undefined])
    expect(ask(identity, { system })).toBe('none internal-bucket');
  expect(ask(undefined, { system, caller: { grant: { account } } })).toBe('none internal-bucket');
  expect(ask({ ...stranger, reseller: true }, { system })).toBe('allow cloud administrator');
});

test('a derived credential is refused whatever its origin is refused', () => {
  const [allowed, denied] = [iam(owner, policy('Allow')), iam(owner, policy('Deny'))];
  const parents = [owner, roleless(owner), denied];
  const outcomesOf = (child: Identity) =>
    parents.map((parent) => {
      const { effect, origin } = decisionOf({ ...child, parent }, {});
      return origin === parent ? `${effect} by origin` : effect;
    });
  expect(outcomesOf(allowed)).toEqual(['allow', 'none by origin', 'deny by origin']);
  expect(outcomesOf(iam(owner))).toEqual(['none', 'none', 'deny by origin']);
  expect(outcomesOf(denied)).toEqual(['deny', 'deny', 'deny']);
});

test('a session policy only restricts', () => {
  const sessionPolicy = policy('Allow', { Action: 's3:PutObject' });
  expect(ask({ ...owner, sessionPolicy })).toBe('none outside-session');
  expect(ask({ ...stranger, sessionPolicy }, { action: 's3:PutObject' })).toBe(noGrant);
});

test('only an unrestricted owner keeps the bucket policy, unless it confirmed the Deny', () => {
  const asked = { action: 's3:PutBucketPolicy', system: denying } as const;
  const confirmed = { ...denying, 's3-policy-confirmed': 'true' };
  expect(ask(owner, asked)).toBe('allow owner-keeps-policy');
  expect(ask(owner, { ...asked, system: confirmed })).toBe('deny statement');
  for (const other of [stranger, { ...owner, sessionPolicy: policy('Allow') }])
    expect(ask(other, asked)).toBe('deny statement');
  const elsewhere = { ...asked, bucket: undefined, arn: 'arn:aws:s3:::b' };
  expect(ask(iam(owner, policy('Deny')), elsewhere)).toBe('deny statement');
});

test('an IAM user needs a policy of its own, except for a grant of its own project', () => {
  const allowed = iam(owner, policy('Allow', { Action: 's3:PutObject' }), policy('Allow'));
  expect(decisionOf(allowed, {}).allowingPolicies).toEqual([1]);
  expect(decisionOf(owner, {})).not.toHaveProperty('allowingPolicies');
  expect(ask(iam(owner))).toBe('none no-identity-policy');
  expect(ask(iam(owner), { isOwn: true })).toBe('allow own-credentials');
  expect(ask(iam(owner), { system: allowing('*') })).toBe('allow statement');
  expect(ask(iam(stranger), { system: allowing('*') })).toBe('none no-identity-policy');
  expect(ask(iam(stranger, policy('Allow')))).toBe(noGrant);
  expect(ask(iam(stranger, policy('Allow')), { system: toRed })).toBe('allow statement');
});

test('a grant to a project reaches only those of its users who have the permission, in S3', () => {
  expect(ask(stranger, { system: toRed })).toBe('allow statement');
  expect(ask(roleless(stranger), { system: toRed })).toBe('none delegation');
  expect(ask(stranger, { system: toRed, api: 'swift' })).toBe(noGrant);
  expect(ask({ ...stranger, projectId: undefined }, { system: toRed })).toBe(noGrant);
});

test("a project's grant to itself does not lift the rule of a service account", () => {
  const caller = {
    rules: {
      ...rulesOf({ identity: owner, referer: undefined }),
      prefixes: ['AUTH_', 'SERVICE_'],
      serviceRoles: new Map([['SERVICE_', new Set(['service'])]]),
    },
  };
  const system = { ...allowing({ AWS: 'arn:aws:iam::blue:root' }), ...acl({ id: 'blue' }, 'READ') };
  const asked = { caller, system, account: 'SERVICE_blue', action: 's3:ListBucket' } as const;
  expect(ask(owner, asked)).toBe('none delegation');
});

test('a role is assumed only by those whom it trusts', () => {
  const Statement = {
    Effect: 'Allow',
    Action: 'sts:AssumeRole',
    Principal: { AWS: 'arn:aws:iam::red:root' },
  };
  const trust = JSON.stringify({ Version: '2012-10-17', Statement });
  const asked = { trust, action: 'sts:AssumeRole', bucket: undefined } as const;
  expect([stranger, owner].map((who) => ask(who, asked))).toEqual([
    'allow statement',
    'none not-trusted',
  ]);
});

test('RestrictPublicBuckets blocks a public policy for other projects only', () => {
  const system = { ...allowing('*'), ...restricted };
  expect(ask(stranger, { system })).toBe('none public-access-blocked');
  expect(ask(roleless(owner), { system })).toBe('allow statement');
  expect(ask(stranger, { system: allowing('*') })).toBe('allow statement');
  expect(ask(stranger, { system: { ...toRed, ...restricted } })).toBe('allow statement');
});

test('the tags and the ACL of a new object are part of its upload', () => {
  const system = acl(everyone, 'WRITE');
  const outcomesOf = (who: Identity, action: Action) =>
    [true, false].map((isNew) => ask(who, { system, action, isNew }));
  expect(outcomesOf(stranger, 's3:PutObjectTagging')).toEqual(['allow part-of-upload', noGrant]);
  expect(outcomesOf(stranger, 's3:PutObjectAcl')).toEqual(['allow bucket ACL WRITE', noGrant]);
  expect(outcomesOf(stranger, 's3:PutObjectRetention')).toEqual([noGrant, noGrant]);
  expect(outcomesOf(iam(stranger, policy('Allow')), 's3:PutObjectTagging')).toEqual([
    noGrant,
    noGrant,
  ]);
});

describe('an ACL', () => {
  const listed = 'allow bucket ACL READ';
  const list = (who: Identity | undefined, system: Fields, more: Asked = {}) =>
    ask(who, { system, action: 's3:ListBucket', ...more });
  const callers = [undefined, roleless(stranger), stranger];

  test.each([
    [acl(everyone, 'READ'), [listed, listed, listed]],
    [acl(everyone, 'FULL_CONTROL'), [listed, listed, listed]],
    [acl(everyone, 'WRITE'), [noGrant, noGrant, noGrant]],
    [acl({ group: 'AuthenticatedUsers' }, 'READ'), [noGrant, listed, listed]],
    [acl({ group: 'LogDelivery' }, 'READ'), [noGrant, noGrant, noGrant]],
    [acl({ id: 'red' }, 'READ'), [noGrant, noGrant, listed]],
  ])('%j admits its grantees', (system, outcomes) => {
    expect(callers.map((who) => list(who, system))).toEqual(outcomes);
  });

  test('of S3 has no effect in Swift, or if ACLs are disabled or public ones ignored', () => {
    const system = acl(everyone, 'READ');
    expect(list(stranger, system, { api: 'swift' })).toBe(noGrant);
    expect(list(stranger, { ...system, 's3-ownership': 'BucketOwnerEnforced' })).toBe(noGrant);
    expect(list(stranger, { ...system, ...ignoring })).toBe('none public-access-blocked');
    expect(list(stranger, ignoring)).toBe(noGrant);
  });

  test('of an object decides what that of its bucket does not', () => {
    const object = objectOf(acl(everyone, 'READ'));
    expect(ask(undefined, { object })).toBe('allow object ACL READ');
    const writable = { object, system: acl(everyone, 'WRITE'), action: 's3:DeleteObject' } as const;
    expect(ask(undefined, writable)).toBe('allow bucket ACL WRITE');
  });

  test('of a container reaches no old versions, and lets no referrer write', () => {
    const asked = { action: 's3:GetObjectVersion', system: { versioning: 'enabled' } } as const;
    expect(ask(stranger, asked)).toBe(noGrant);
    expect(ask(stranger, { ...asked, system: { ...asked.system, 'read-acl': 'red:*' } })).toBe(
      'none old-versions',
    );
    const system = { 'write-acl': '.r:*,.rlistings' };
    expect(ask(undefined, { system, action: 's3:PutObject' })).toBe(noGrant);
  });
});

test('a signature is limited to its account, its container and its actions, and by a Deny', () => {
  const signed = (grant: Partial<Grant>, asked: Asked = {}) =>
    ask(undefined, { ...asked, caller: { grant: { account, ...grant } } });
  expect([signed({}), signed({ container: 'b' })]).toEqual([
    'allow signing key',
    'allow signing key',
  ]);
  expect(signed({ account: 'AUTH_red' })).toBe('none outside-signature');
  expect(signed({ container: 'other' })).toBe('none outside-signature');
  expect(signed({}, { action: 's3:PutBucketPolicy' })).toBe('none outside-signature');
  expect(signed({}, { system: denying })).toBe('deny statement');
});

test("a token's access rules apply to every object but the one that the request names", () => {
  const lines: string[] = [];
  const permits = ({ method, path }: { method: string; path: string }) =>
    lines.push(`${method} ${path}`) > 1;
  const limited = { ...owner, permits };
  expect([ask(limited), ask(limited, { action: 's3:PutObject' })]).toEqual([
    'none access-rules',
    'allow project owner',
  ]);
  expect(lines).toEqual(['GET /v1/AUTH_blue/b/k', 'PUT /v1/AUTH_blue/b/k']);
  const refusing = { ...owner, permits: () => false };
  for (const asked of [{ object: undefined }, { bucket: undefined }])
    expect(ask(refusing, asked)).toBe('allow project owner');
  const named = { account, container: 'b', object: 'k' };
  const outcomes = [{}, { account: 'a' }, { container: 'c' }, { object: 'o' }].map((other) => {
    const exchange = {
      headers: {},
      peer: {},
      secure: false,
      trace: {},
      addressed: { ...named, ...other },
    };
    return decisionOf(refusing, { caller: { origin: { exchange, query: new Map(), nowMs: 0 } } })
      .effect;
  });
  expect(outcomes).toEqual(['allow', 'none', 'none', 'none']);
});

describe("an S3 request's permit", () => {
  const bucket = bucketOf({});
  const permitOf = (identity: Identity, declared?: ReadonlySet<Action>) =>
    new Permit(requestOf({ caller: { identity, account, accessKey: '' } }), declared);
  const right = { work: 'Replication', bucket, action: 's3:GetObject' } as const;

  test('answers only for the actions that its route declares', () => {
    const permit = permitOf(owner, new Set());
    for (const question of [
      () => permit.may('s3:GetObject', bucket),
      () => permit.maySee('s3:GetObject', bucket),
      () => permit.isDenied('s3:GetObject', bucket),
      () => permit.mayLearnMissing(bucket, 'k', undefined),
      () => permit.mayElsewhere('s3:GetObject', 'arn:aws:s3:::b', { key: 'k' }),
      () => permit.delegate(right),
    ])
      expect(question).toThrow(withMessage('declares the action'));
  });

  test('refuses what the caller may not do', () => {
    expect([owner, stranger].map((who) => permitOf(who).maySee('s3:GetObject', bucket))).toEqual([
      true,
      false,
    ]);
    expect(() => permitOf(stranger).delegate(right)).toThrow(withCode('s3-access-denied'));
    expect(permitOf(stranger).may('s3:PutObjectTagging', bucket, { key: 'k' })).toBe(false);
    const oneKey = permitOf(iam(owner, policy('Allow', { Resource: 'arn:aws:s3:::b/k' })));
    const may = (isPrefix: boolean) =>
      oneKey.mayElsewhere('s3:GetObject', 'arn:aws:s3:::b', { key: 'k', isPrefix });
    expect([may(false), may(true)]).toEqual([true, false]);
  });
});

test('a role that trusts everybody is not open to a token without a project', () => {
  const Statement = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: '*' };
  const trust = JSON.stringify({ Version: '2012-10-17', Statement });
  const admin = { ...stranger, projectId: undefined, reseller: true };
  expect(ask(admin, { trust, action: 'sts:AssumeRole', bucket: undefined })).toBe(
    'none delegation',
  );
});

describe('the search of policies', () => {
  const ann = { ...owner, userName: 'ann' };
  const annArn = 'arn:aws:iam::blue:user/ann';
  const bucketPolicy = (...statements: object[]) => {
    const Statement = statements.map((more) => ({ Action: 's3:*', Resource: everything, ...more }));
    return { 's3-policy': JSON.stringify({ Version: '2012-10-17', Statement }) };
  };
  const denyingAnn = (more = {}) =>
    bucketPolicy({ Effect: 'Deny', Principal: { AWS: annArn }, ...more });
  const noPolicy = 'none no-identity-policy';

  test("takes the request's conditions, and for an origin only its own names", () => {
    const principal = { conditions: () => () => ['asked'] };
    const on = (key: string) => ({ Condition: { StringEquals: { [key]: 'asked' } } });
    const system = bucketPolicy({ Effect: 'Deny', Principal: '*', ...on('aws:username') });
    for (const caller of [{}, { grant: { account } }])
      expect(ask(owner, { principal, system, caller })).toBe('deny statement');
    const derived = (key: string) => ({ ...owner, parent: iam(owner, policy('Allow', on(key))) });
    expect(ask(derived('aws:useragent'), { principal })).toBe('allow project owner');
    expect(ask(derived('aws:username'), { principal })).toBe(noPolicy);
  });

  test('finds every Allow by how it names the caller, and the first Deny', () => {
    const toProject = { Effect: 'Allow', Principal: { AWS: 'arn:aws:iam::blue:root' } };
    const both = bucketPolicy(toProject, { Effect: 'Allow', Principal: { AWS: annArn } });
    expect(ask(iam(ann), { system: both })).toBe('allow statement');
    for (const named of [{ Principal: { AWS: [annArn, '*'] } }, { NotPrincipal: { AWS: annArn } }])
      expect(ask(undefined, { system: bucketPolicy({ Effect: 'Allow', ...named }) })).toBe(
        'allow statement',
      );
    const deny = { Effect: 'Deny', Principal: '*' };
    const { reason } = decisionOf(owner, { system: bucketPolicy(deny, deny) });
    expect(reason).toMatchObject({ statement: { position: 1 } });
  });

  test("lets no wildcard allow the actions of Swift or MinIO, but an equivalent's Deny refuse them", () => {
    const all = iam(owner, policy('Allow', { Action: '*', Resource: '*' }));
    expect(ask(all, { action: 'swift:GetContainerAcl' })).toBe(noPolicy);
    expect(ask(owner, { action: 'swift:GetContainerAcl', system: denying })).toBe('deny statement');
    const others = iam(
      owner,
      policy('Allow', { Action: undefined, NotAction: 'iam:*', Resource: '*' }),
    );
    expect(ask(others, { action: 'admin:ServerInfo', bucket: undefined })).toBe(noPolicy);
  });

  test("counts only a new object's tags as its upload, in a policy for MinIO", () => {
    const minio = JSON.stringify({
      ...JSON.parse(policy('Allow', { Action: 's3:PutObject' })),
      Id: 'MinIO:',
    });
    const outcomes = [true, false].map((isNew) =>
      ask(iam(owner, minio), { action: 's3:PutObjectTagging', isNew }),
    );
    expect(outcomes).toEqual(['allow statement', noPolicy]);
  });

  test('trusts an OpenID provider only by its name', () => {
    const trusting = (Principal: unknown) => {
      const action = 'sts:AssumeRoleWithWebIdentity';
      const trust = JSON.stringify({
        Version: '2012-10-17',
        Statement: { Effect: 'Allow', Action: action, Principal },
      });
      return ask(undefined, {
        trust,
        action,
        bucket: undefined,
        principal: { issuer: 'idp.example' },
      });
    };
    expect(trusting('*')).toBe('none not-trusted');
    expect(trusting({ Federated: 'arn:aws:iam::blue:oidc-provider/idp.example' })).toBe(
      'allow statement',
    );
  });

  test('withholds a signing key from a user with a Deny, whose signatures it also refuses', () => {
    const action = 'swift:GetSigningKey';
    for (const more of [
      { Action: 's3:ListBucket', Resource: everything[0] },
      { Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/k' },
    ])
      expect(ask(ann, { action, object: undefined, system: denyingAnn(more) })).toBe(
        'deny statement',
      );
    expect(ask(iam(ann), { action, bucket: undefined })).toBe(noPolicy);
    const caller = { grant: { account, signer: 'any user' } } as const;
    for (const AWS of [annArn, 'arn:aws:iam::blue:root'])
      expect(ask(undefined, { caller, system: denyingAnn({ Principal: { AWS } }) })).toBe(
        'deny statement',
      );
  });

  test('denies when its budget is spent, a signing key only if there is a Deny', () => {
    const spent = new MatchBudget();
    spent.spend(Number.MAX_SAFE_INTEGER);
    const principal = { budget: () => spent };
    expect(ask(owner, { principal, system: allowing('*') })).toBe('deny too-costly');
    const outcomes = [denying, allowing('*')].map((system) =>
      ask(owner, { principal, system, action: 'swift:GetSigningKey' }),
    );
    expect(outcomes).toEqual(['deny statement', 'allow project owner']);
  });
});
