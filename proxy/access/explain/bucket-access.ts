/** The answers of `pileus bucket access` and of the dashboard, as plain data. */

import { type Clock, Failure, isFailure, type Random } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import type { Container, ObjectService } from '#objects';
import type { BucketPath } from '../../admin/bucket-admin.ts';
import type { Authenticator, Identity } from '../../authenticator.ts';
import { policyField } from '../../s3/access/bucket-rights.ts';
import { isKnownAction } from '../../s3/access/known-actions.ts';
import { ownerId } from '../../s3/access/owner-id.ts';
import { Accounts } from '../../s3/iam/accounts.ts';
import { findListedKey } from '../../s3/iam/key-records.ts';
import { loadAccountRight } from '../../swift/access/account-acl.ts';
import { withoutEndedKeys } from '../../swift/access/signing-keys.ts';
import type { SwiftSettings } from '../../swift/settings.ts';
import { loadAccountState } from '../account-state.ts';
import type { Action } from '../action-table.ts';
import { accessRules, type Caller, isReseller, s3AccessRules } from '../caller.ts';
import { decide } from '../decide.ts';
import { arnOf, type Decision } from '../decision.ts';
import { accountAclField, readAclField, writeAclField } from '../entries.ts';
import { shownFields } from '../names/bind-names.ts';
import { isProjectDisabled } from '../project-state.ts';
import { describeCaller, describeDecision } from './describe.ts';
import {
  type AccessRow,
  abilitiesOf,
  isOnObjects,
  listAccess,
  principalFor,
} from './list-access.ts';
import { aclSubjects, generalSubjects, roleSubjects, type Subject, subjectOf } from './subjects.ts';

export interface AccessParts {
  readonly objects: ObjectService;
  readonly authenticator: Authenticator;
  readonly settings: SwiftSettings;
  /** The cluster secret, which encrypts the keys of IAM. */
  readonly secret: MasterSecret;
  readonly clock: Clock;
  readonly random: Random;
}

export interface AccessList {
  readonly rows: readonly AccessRow[];
  /** False if the project has more users or roles than were examined. */
  readonly is_complete: boolean;
}

export interface AccessQuestion {
  /** `anonymous`, an access key, `role/NAME`, or an IAM user of the bucket's project. */
  readonly name: string;
  /** The Keystone user of that name, and the projects that it may act in, the likeliest first. */
  readonly user?: { readonly id: string; readonly projects: readonly string[] } | undefined;
  readonly action: string;
  readonly key?: string | undefined;
  readonly api: 's3' | 'swift';
  readonly address?: string | undefined;
  readonly isSecure: boolean;
}

/** A Keystone user with its projects, or an IAM user. */
export type Grantee =
  | { readonly id: string; readonly projects: readonly string[] }
  | { readonly id: string; readonly account: string; readonly name: string };

export interface AccessAnswer {
  readonly allowed: boolean;
  readonly effect: Decision['effect'];
  readonly caller: string;
  readonly action: string;
  readonly resource: string;
  readonly reason: string;
  /** The place of the deciding statement, if there is one. */
  readonly statement?: { readonly policy: string; readonly number: number; readonly sid?: string };
}

/** The limit for each kind of subject. */
const subjectsMax = 1_000;

export function bucketAccess(parts: AccessParts) {
  const { objects, authenticator, clock } = parts;
  const open = ({ account, container }: BucketPath) => objects.containers.open(account, container);
  const withAccounts = <T>(work: (accounts: Accounts) => Promise<T>): Promise<T> => {
    const rules = s3AccessRules(parts.settings);
    const accounts = new Accounts({ ...parts, records: objects.records, rules });
    return work(accounts).finally(accounts.close);
  };
  return {
    /** `userIds` are the Keystone users to name. */
    list: async (path: BucketPath, userIds: readonly string[]) => {
      const stored = await open(path);
      const system = await shownFields(parts, stored, [policyField, readAclField, writeAclField]);
      const bucket = { ...stored, system };
      const users: Subject[] = [];
      for (const id of userIds.slice(0, subjectsMax)) {
        const identity = await authenticator.findUser?.(id, ownerId(bucket.account));
        if (identity !== undefined) users.push(subjectOf('user', identity.userName, identity));
      }
      const iam = await withAccounts((accounts) => iamSubjects(accounts, bucket.account));
      const whole = await objects.accounts.get(bucket.account);
      const row = { account: whole.name, system: whole.system };
      const account = { ...whole, system: await shownFields(parts, row, [accountAclField]) };
      const rules = accessRules(parts.settings);
      const signers = { objects, authenticator, rules, clock };
      const ofAcls = aclSubjects(
        { ...bucket, metadata: await withoutEndedKeys(signers, bucket) },
        { ...account, metadata: await withoutEndedKeys(signers, { ...whole, ...row }) },
        rules,
      );
      const ofS3 = { rules: s3AccessRules(parts.settings) };
      const ofRoles = [...roleSubjects(bucket, rules), ...users].map((one) => ({
        ...one,
        caller: { ...one.caller, ...ofS3 },
      }));
      const subjects = [...ofRoles, ...iam.subjects, ...ofAcls];
      const isDisabled = await isProjectDisabled(parts.authenticator, ownerId(bucket.account));
      const listed = [...generalSubjects, ...subjects].filter(
        ({ caller }) => !isDisabled || isReseller(caller),
      );
      const rows = await listAccess(bucket, listed, clock);
      return { rows, is_complete: iam.isComplete && userIds.length <= subjectsMax };
    },
    /** What each user can do in the bucket, with a key for any of its projects. */
    abilities: async (path: BucketPath, users: readonly Grantee[]) => {
      const bucket = await open(path);
      const rules = s3AccessRules(parts.settings);
      const all: string[][] = [];
      await withAccounts(async (accounts) => {
        for (const user of users) {
          const found = new Set<string>();
          for (const identity of await identitiesOf(parts, accounts, user)) {
            const caller = { identity, referer: undefined, accountStates: new Map(), rules };
            await loadAccountState(caller, bucket.account, authenticator);
            const subject = { ...subjectOf('user', ''), caller };
            for (const one of await abilitiesOf(subject, bucket, clock)) found.add(one);
          }
          all.push([...found]);
        }
      });
      return all;
    },
    check: async (path: BucketPath, question: AccessQuestion) => {
      const bucket = await open(path);
      const identity = await withAccounts((accounts) =>
        findCaller(parts, accounts, path, question),
      );
      return await answer(parts, bucket, { ...question, identity });
    },
  };
}

async function identitiesOf({ authenticator }: AccessParts, accounts: Accounts, user: Grantee) {
  const finding =
    'projects' in user
      ? user.projects.map((project) => authenticator.findUser?.(user.id, project))
      : [accounts.findIdentity(user.account, { ...user, kind: 'user', session: undefined })];
  return (await Promise.all(finding)).filter((one) => one !== undefined);
}

async function iamSubjects(accounts: Accounts, account: string) {
  const subjects: Subject[] = [];
  let isComplete = true;
  for (const kind of ['user', 'role'] as const) {
    let count = 0;
    for await (const { id, name } of accounts.store[`${kind}s`].all(account)) {
      isComplete &&= ++count <= subjectsMax;
      if (count > subjectsMax) break;
      const identity = await accounts.findIdentity(account, { kind, id, name, session: undefined });
      // Service accounts can do no more than their users, who are listed.
      if (identity !== undefined && identity.parent === undefined)
        subjects.push(subjectOf(`iam-${kind}`, name, identity));
    }
  }
  return { subjects, isComplete };
}

async function findCaller(
  { authenticator }: AccessParts,
  accounts: Accounts,
  { account }: BucketPath,
  { name: given, user }: AccessQuestion,
): Promise<Identity | undefined> {
  if (given === 'anonymous') return undefined;
  for (const project of user?.projects ?? []) {
    const identity = user && (await authenticator.findUser?.(user.id, project));
    if (identity !== undefined) return identity;
  }
  const kind = given.startsWith('role/') ? 'role' : 'user';
  const name = given.replace(/^(role|user)\//, '');
  const entity = await accounts.store[`${kind}s`].find(account, name);
  const identity = entity
    ? await accounts.findIdentity(account, { kind, id: entity.id, name, session: 'session' })
    : ((await authenticator.s3Secret(given)) ?? (await accounts.findUserKey(given)))?.identity;
  if (identity !== undefined) return identity;
  const exists = user ?? entity ?? (await findListedKey(accounts.store, given));
  const message = exists
    ? `${given} is disabled, has expired or has no role in an enabled project, so all its requests are refused`
    : `There is no user, IAM user, role/NAME or valid access key ${given}. See \`pileus user list\`, or give an access key for an IAM user of another project`;
  throw new Failure('missing', 'user-missing', message);
}

function actionOf(text: string): Action {
  const name = text.replace(/^s3:/i, '');
  if (/^[A-Za-z]+$/.test(name) && isKnownAction(name)) return `s3:${name}`;
  const message = `${text} is not an action on a bucket or an object. Give one such as s3:GetObject, s3:PutObject or s3:ListBucket`;
  throw new Failure('invalid', 'bad-arguments', message);
}

async function answer(
  parts: AccessParts,
  bucket: Container,
  question: AccessQuestion & { readonly identity: Identity | undefined },
): Promise<AccessAnswer> {
  const { identity, api, key } = question;
  const { account } = bucket;
  const action = actionOf(question.action);
  if (api === 'swift' && identity?.policies !== undefined) {
    const message = 'IAM users and roles cannot use Swift. Omit --swift';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const ofSwift = { rules: accessRules(parts.settings), rights: new Map() };
  const caller: Caller = {
    identity,
    referer: undefined,
    accountStates: new Map(),
    ...(api === 'swift' ? ofSwift : { rules: s3AccessRules(parts.settings) }),
  };
  if (api === 'swift') await loadAccountRight(caller, account, parts);
  else await loadAccountState(caller, account, parts.authenticator);
  const object = isOnObjects(action) ? await objectOf(parts, bucket, key) : undefined;
  const nowMs = parts.clock.nowUs() / 1000;
  const given = { ...question, nowMs, prefix: object === undefined ? key : undefined };
  const principal = principalFor({ ...subjectOf('user', ''), caller, api }, given);
  const decision = decide(principal, action, { account, bucket, object });
  const { effect, reason } = decision;
  return {
    allowed: effect === 'allow',
    effect,
    caller: describeCaller(caller),
    action,
    resource: arnOf({ account, bucket, object }) + (object?.key === '' ? '*' : ''),
    reason: describeDecision(decision),
    ...('statement' in reason && {
      statement: {
        policy: reason.policy,
        number: reason.statement.position,
        ...(reason.statement.sid !== undefined && { sid: reason.statement.sid }),
      },
    }),
  };
}

/** Without a key, the question is about all objects. A stored object brings its ACL and tags. */
async function objectOf({ objects }: AccessParts, container: Container, key = '') {
  if (key === '') return { key, isPrefix: true };
  const info = await objects.objects.head({ container, name: key }).catch((error: unknown) => {
    if (!isFailure(error, 'missing')) throw error;
    return undefined;
  });
  return { key, info };
}
