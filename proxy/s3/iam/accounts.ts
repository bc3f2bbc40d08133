/** The credentials of IAM users and STS sessions. A session exists only in its token. */

import { type Clock, randomHex } from '#common';
import { type CredentialState, checkChain } from '#common/credentials';
import type { ObjectService, Records } from '#objects';
import { type AccessRules, isOwner } from '../../access/caller.ts';
import type { NameSources } from '../../access/names/find-holders.ts';
import {
  type AccessKey,
  type Authenticator,
  accountOf,
  type Identity,
} from '../../authenticator.ts';
import { accountNumber } from '../access/account-number.ts';
import { type Directory, directoryOf } from '../access/check-principals.ts';
import { ownerId } from '../access/owner-id.ts';
import { asMinioPolicy } from '../minio/policies.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { AccountKeys } from '../sigv4/find-key.ts';
import { findListedKey, type Parent, parentOf, recordOfKey } from './key-records.ts';
import { managedPolicy } from './managed-policies.ts';
import { mayAssume } from './may-assume.ts';
import { defaultText, findNamed, findOwnPolicy } from './policy-arns.ts';
import { SecretCipher } from './secret-cipher.ts';
import {
  type Session,
  type SessionRole,
  type SessionStep,
  SessionTokens,
  sessionSecret,
  type TokenKeys,
  type WebSession,
} from './session-tokens.ts';
import { type Grounds, keystoneGround } from './sharing-records.ts';
import {
  type Group,
  groundsIn,
  IamStore,
  type Key,
  type Role,
  type StoredKey,
  type User,
} from './store.ts';

export interface SessionRequest {
  readonly base: string;
  readonly lifeS: number;
  readonly role?: SessionRole;
  readonly policy?: string;
  readonly via?: SessionStep[];
  readonly web?: WebSession;
}

/** An IAM user, or a session of a role. The name may have changed since. */
export interface PrincipalRef {
  readonly kind: 'user' | 'role';
  readonly id: string;
  readonly name: string;
  readonly session: string | undefined;
}

interface Cached<T> {
  readonly value: T;
  readonly untilMs: number;
  readonly change: number;
}

/** A policy in force, and the registers that put it in force. */
interface Grant {
  readonly name: string;
  readonly text: string;
  readonly grounds: Grounds;
}

export interface SessionKeys {
  readonly accessKey: string;
  readonly secret: string;
  readonly token: string;
  readonly untilMs: number;
}

export interface AccountsOptions extends TokenKeys {
  readonly authenticator: Pick<
    Authenticator,
    | 's3Secret'
    | 'isProjectOpen'
    | 'onRevoked'
    | 'findOwner'
    | 'hasUser'
    | 'hasKey'
    | 'names'
    | 'findUser'
  >;
  readonly records: Records;
  readonly clock: Clock;
  /** Absent: the default rules. */
  readonly rules?: AccessRules;
  /** A change counter that the workers of a process share. */
  readonly changes?: Int32Array | undefined;
  /** Tells the other members of a change. */
  readonly invalidations?: Pick<ObjectService['invalidations'], 'announce'>;
}

const idLetters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const cacheMs = 2_000;
const cacheMax = 10_000;
/** As in MinIO, a disabled group locks its members out. Skipping it would lift its Deny. */
const denyAll = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }],
});

export class Accounts implements AccountKeys {
  readonly store: IamStore;
  readonly directory: Directory;
  readonly nameSources: NameSources;
  readonly rules: AccessRules | undefined;
  private readonly options: AccountsOptions;
  private readonly tokens: SessionTokens;
  private issuers:
    | { readonly keys: ReadonlySet<string>; readonly untilMs: number; readonly change: number }
    | undefined;
  private readonly secrets: SecretCipher;
  private readonly known = new Map<string, Cached<AccessKey | undefined>>();
  private readonly principals = new Map<string, Cached<Identity | undefined>>();
  private readonly numbered = new Set<string>();
  /** Invalidates cache entries that were loaded before a change. */
  private readonly changes: Int32Array;
  readonly close: () => void;

  constructor(options: AccountsOptions) {
    this.options = options;
    this.rules = options.rules;
    this.changes = options.changes ?? new Int32Array(1);
    this.store = new IamStore(options.records);
    this.directory = directoryOf(options.authenticator, this.store);
    this.nameSources = { objects: options, authenticator: options.authenticator };
    this.tokens = new SessionTokens(options);
    this.secrets = new SecretCipher(options.secret, 'access keys', options.random);
    this.close = options.authenticator.onRevoked(() => this.forget());
  }

  newId(prefix: string): string {
    const bytes = this.options.random.bytes(16);
    return prefix + [...bytes].map((byte) => idLetters[byte & 31]).join('');
  }

  async createKey(
    account: string,
    user: string,
    grounds: Grounds,
  ): Promise<{ readonly id: string; readonly secret: string }> {
    const id = this.newId('AKIA');
    const secret = this.newSecret();
    await this.storeKey(id, secret, { account, user, grounds });
    return { id, secret };
  }

  newSecret(): string {
    return this.options.random.bytes(30).toString('base64');
  }

  async storeKey(id: string, secret: string, { grounds = {}, ...rest }: Omit<StoredKey, 'sealed'>) {
    const key = { ...rest, sealed: this.secrets.encrypt(secret) };
    if (await this.isShared()) return this.store.putKey(id, { ...key, grounds });
    // A region that was removed may join again, and then learn of a revocation.
    const wasAlone = await this.store.sharing.isDiscovered();
    await this.store.putKey(id, wasAlone ? { ...key, grounds, wasAlone } : key);
  }

  secretOf({ sealed }: StoredKey): string | undefined {
    return this.secrets.decrypt(sealed);
  }

  /** Called before a change is acknowledged, so that the lag to other regions covers it. */
  async changed(account: string): Promise<void> {
    this.forget();
    await Promise.all([
      this.options.invalidations?.announce({ account, isIam: true }),
      this.store.sharing.noteChange(account, randomHex(this.options.random, 8)),
    ]);
  }

  /** A process that has not been told of a change sees it within `cacheMs`. */
  forget(): void {
    Atomics.add(this.changes, 0, 1);
    this.known.clear();
  }

  async findUserKey(accessKey: string): Promise<AccessKey | undefined> {
    const key = await this.cached(this.known, accessKey, () => this.loadUserKey(accessKey));
    const expiresMs = key?.identity.expiresMs;
    return expiresMs === undefined || expiresMs > this.options.clock.latestUs() / 1000
      ? key
      : undefined;
  }

  /** The present rights of a user or role, whatever became of its keys. */
  findIdentity(account: string, { kind, id, name, session = '' }: PrincipalRef) {
    return this.cached(this.principals, `${id} ${session}`, async () => {
      if (kind === 'role') {
        const role = await this.store.roles.findById(account, { id, name });
        return role && (await this.roleIdentity(account, role, { session, grounds: {} }));
      }
      const user = await this.store.users.findById(account, { id, name });
      return user && (await this.identityOf(account, user, {}));
    });
  }

  private async cached<T>(cache: Map<string, Cached<T>>, key: string, load: () => Promise<T>) {
    const nowMs = this.options.clock.monotonicMs();
    const known = cache.get(key);
    const change = Atomics.load(this.changes, 0);
    if (known?.change === change && known.untilMs > nowMs) return known.value;
    const value = await load();
    if (cache.size >= cacheMax) cache.clear();
    cache.set(key, { value, untilMs: nowMs + cacheMs, change });
    return value;
  }

  private async loadUserKey(accessKey: string): Promise<AccessKey | undefined> {
    const listed = await findListedKey(this.store, accessKey);
    if (listed === undefined) return undefined;
    const { account, user, key, stored } = listed;
    const secret = this.secretOf(stored);
    if (secret === undefined || (await this.stateOf(account, user, key)) !== 'active')
      return undefined;
    const { id, expiresMs, policy } = key;
    const parent = parentOf(user);
    const ofCredentials = {
      ...stored.grounds,
      ...(parent && { [keystoneGround + parent.accessKey]: {} }),
      ...groundsIn(user, 'deleted', 'disabled', `key/${id}`, `active/${id}`, `terms/${id}`),
      [`${id} ended`]: user.shared?.seen ?? {},
    };
    const identity = await this.identityOf(account, user, ofCredentials);
    // Release 0.4 did not mark these policies, which all came through MinIO's admin API.
    const limits = policy === undefined ? {} : { sessionPolicy: asMinioPolicy(policy) };
    const age = stored.chosen === undefined && { generatedMs: key.createdMs };
    return identity && { id, secret, ...age, identity: { ...identity, ...limits, expiresMs } };
  }

  async stateOf(account: string, user: User, key: Key): Promise<CredentialState> {
    const origin = parentOf(user);
    const { state } = await checkChain(recordOfKey(user, key), {
      nowMs: this.options.clock.latestUs() / 1000,
      findHolder: async () => origin && (await this.findParent(account, origin)),
    });
    const isStopped = user.disabled === true || !(await this.isOpen(account));
    return state === 'active' && isStopped ? 'parent-inactive' : state;
  }

  /** A Keystone user's service accounts work only while that user's key owns the account. */
  private async findParent(account: string, parent: Parent): Promise<Identity | undefined> {
    const { identity } = (await this.options.authenticator.s3Secret(parent.accessKey)) ?? {};
    if (identity?.userId !== parent.userId) return undefined;
    const { rules } = this;
    return isOwner({ identity, referer: undefined, rules }, account) ? identity : undefined;
  }

  async isKeystoneKey(accessKey: string): Promise<boolean> {
    return (await this.options.authenticator.hasKey?.(accessKey)) === true;
  }

  /** Records the account number, so that roles can be found by their ARNs. */
  async noteNumber(account: string): Promise<void> {
    if (this.numbered.has(account)) return;
    await this.store.noteNumber(accountNumber(ownerId(account)), ownerId(account));
    if (this.numbered.size >= cacheMax) this.numbered.clear();
    this.numbered.add(account);
  }

  /** `account` is a project ID or an account number. */
  async projectOf(account: string): Promise<string> {
    return (await this.store.findNumbered(account)) ?? account;
  }

  async findRole(account: string, name: string): Promise<Role | undefined> {
    const role = await this.store.roles.find(account, name);
    return role !== undefined && (await this.isOpen(account)) ? role : undefined;
  }

  /** Users and roles are valid only while their project is enabled. */
  private isOpen(account: string): Promise<boolean> {
    return this.options.authenticator.isProjectOpen(ownerId(account));
  }

  /** Issues temporary keys, with a token that contains the whole session. */
  async startSession({ lifeS, ...request }: SessionRequest): Promise<SessionKeys> {
    const untilMs = this.options.clock.latestUs() / 1000 + lifeS * 1000;
    const accessKey = this.newId('ASIA');
    const base = request.web === undefined ? await this.getBase(request.base) : undefined;
    const session = { ...request, key: accessKey, untilMs, ...(base && { baseId: idOf(base) }) };
    const secret = base ? sessionSecret(base.secret, accessKey) : this.newSecret();
    if (base !== undefined && (await this.isShared()))
      return { accessKey, secret, token: this.tokens.sign(session), untilMs };
    const token = this.tokens.encrypt({ ...session, secret, isDerived: base !== undefined });
    return { accessKey, secret, token, untilMs };
  }

  async openSession(
    accessKey: string,
    token: string,
  ): Promise<AccessKey & { readonly session: Session }> {
    const issuer = SessionTokens.issuerOf(token);
    const isTrusted =
      issuer === undefined ||
      issuer === this.tokens.publicKey ||
      (await this.otherIssuers()).has(issuer);
    const session = isTrusted ? this.tokens.open(token) : undefined;
    if (session?.key !== accessKey) throw new S3Failure('InvalidToken');
    if (session.untilMs <= this.options.clock.latestUs() / 1000)
      throw new S3Failure('ExpiredToken');
    const { web, secret: own } = session;
    if (web !== undefined && own !== undefined) {
      const identity = await this.sessionIdentity(await this.webIdentity(web), session);
      return { secret: own, identity: { ...identity, claims: web.claims }, session };
    }
    const base = await this.getBase(session.base);
    const secret = sessionSecret(base.secret, accessKey);
    // The key has a new secret, or its name now belongs to somebody else.
    const isSameKey = (session.baseId ?? idOf(base)) === idOf(base);
    if (!isSameKey || (session.isDerived === true && own !== secret))
      throw new S3Failure('InvalidAccessKeyId');
    let { identity } = base;
    for (const step of [...(session.via ?? []), session])
      identity = await this.sessionIdentity(identity, { ...step, base: session.base });
    return { secret: own ?? secret, identity, session };
  }

  private async getBase(accessKey: string): Promise<AccessKey> {
    const { authenticator } = this.options;
    const base = (await authenticator.s3Secret(accessKey)) ?? (await this.findUserKey(accessKey));
    if (base === undefined) throw new S3Failure('InvalidAccessKeyId', { invalidKey: accessKey });
    return base;
  }

  /** Like the session of a role that has the named policies. No request can create that role. */
  private async webIdentity({ account, provider, subject, policies }: WebSession) {
    const project = ownerId(account);
    const load = async (): Promise<Identity | undefined> => {
      if (!(await this.isOpen(account))) return undefined;
      const found = await Promise.all(policies.map((name) => findNamed(this.store, account, name)));
      return {
        ...anonymousIn(project),
        policies: found.flatMap((policy) => policy?.text ?? []),
        userId: `openid:${provider}:${subject}`,
        userName: subject,
        roleArn: `arn:aws:iam::${project}:role/openid:${provider}`,
        sessionArn: `arn:aws:sts::${project}:assumed-role/openid:${provider}/${subject}`,
      };
    };
    const key = JSON.stringify([account, provider, subject, policies]);
    const identity = await this.cached(this.principals, key, load);
    if (identity === undefined) throw new S3Failure('InvalidToken');
    return identity;
  }

  private async isShared(): Promise<boolean> {
    return (await this.otherIssuers()).size > 0;
  }

  /** The public keys of the regions that share IAM with this region. */
  private async otherIssuers(): Promise<ReadonlySet<string>> {
    const nowMs = this.options.clock.monotonicMs();
    const change = Atomics.load(this.changes, 0);
    if (this.issuers?.change === change && this.issuers.untilMs > nowMs) return this.issuers.keys;
    const keys = new Set((await this.store.sharing.issuers()).values());
    this.issuers = { keys, untilMs: nowMs + cacheMs, change };
    return keys;
  }

  private async sessionIdentity(
    base: Identity,
    session: SessionStep & Pick<Session, 'base'>,
  ): Promise<Identity> {
    const limits = session.policy === undefined ? {} : { sessionPolicy: session.policy };
    if (session.role === undefined) {
      // The key has since got a policy of its own, which the session's policy must not replace.
      if (session.policy !== undefined && base.sessionPolicy !== undefined)
        throw new S3Failure('InvalidToken');
      const ofCredentials = { [keystoneGround + session.base]: {} };
      return { grounds: { ofCredentials, ofPolicies: [] }, ...base, ...limits };
    }
    const { account, name, session: sessionName, request } = session.role;
    const role = await this.findRole(account, name);
    // Tokens of earlier releases lack the ID.
    if (role === undefined || role.id !== (session.role.id ?? role.id))
      throw new S3Failure('InvalidToken');
    // The session ends when its caller could no longer assume the role.
    if (request !== undefined) {
      const caller = {
        identity: base,
        accessKey: session.base,
        account: accountOf(base.projectId ?? ''),
      };
      const context = (key: string) =>
        Object.hasOwn(request.context, key) ? request.context[key] : undefined;
      if (!mayAssume({ caller, context, rules: this.rules }, request.arn, role))
        throw new S3Failure('InvalidToken');
    }
    const of = { session: sessionName, grounds: request?.grounds ?? {} };
    return { ...(await this.roleIdentity(account, role, of)), ...limits };
  }

  private async roleIdentity(
    account: string,
    role: Role,
    { session: sessionName, grounds }: { readonly session: string; readonly grounds: Grounds },
  ): Promise<Identity> {
    const project = ownerId(account);
    const ofCredentials = { ...grounds, ...groundsIn(role, 'deleted', 'trust') };
    return {
      ...anonymousIn(project),
      ...permissionsOf(role, ofCredentials, await this.grantsOf(account, role)),
      userId: `${role.id}:${sessionName}`,
      userName: sessionName,
      roleArn: `arn:aws:iam::${project}:role${role.path}${role.name}`,
      sessionArn: `arn:aws:sts::${project}:assumed-role/${role.name}/${sessionName}`,
    };
  }

  /** Undefined if the user is disabled. */
  private async identityOf(
    account: string,
    user: User,
    ofCredentials: Grounds,
  ): Promise<Identity | undefined> {
    const origin = parentOf(user);
    const parent = origin && (await this.findParent(account, origin));
    if (user.disabled === true || (origin !== undefined && parent === undefined)) return undefined;
    const grants = await this.grantsOf(account, user);
    for (const name of user.groups ?? []) {
      const group = await this.store.groups.find(account, name);
      if (group === undefined) continue;
      const grounds = { ...groundsIn(user, `group/${group.id}`), ...groundsIn(group, 'disabled') };
      if (group.disabled === true)
        grants.push({ name: `the disabled group ${group.name}`, text: denyAll, grounds });
      else grants.push(...(await this.grantsOf(account, group, grounds)));
    }
    const { id: userId, name: userName, path: userPath } = user;
    const permissions = {
      ...permissionsOf(user, ofCredentials, grants),
      ...(parent && { parent }),
    };
    return { ...anonymousIn(ownerId(account)), userId, userName, userPath, ...permissions };
  }

  /** The inline policies, and the current versions of the attached policies. */
  private async grantsOf(
    account: string,
    holder: User | Group | Role,
    membership?: Grounds,
  ): Promise<Grant[]> {
    const grant = (name: string, text: string, field: string, more?: Grounds): Grant => ({
      name: `the policy ${name} of ${holder.name}`,
      text,
      grounds: { ...membership, ...groundsIn(holder, 'deleted', field), ...more },
    });
    const grants = Object.entries(holder.policies).map(([name, text]) =>
      grant(name, text, `inline/${name}`),
    );
    for (const arn of holder.attached) {
      const managed = managedPolicy(arn);
      const name = arn.slice(arn.lastIndexOf('/') + 1);
      if (managed !== undefined) grants.push(grant(name, managed, `attached/${arn}`));
      const own = await findOwnPolicy(this.store, account, arn);
      if (own === undefined) continue;
      const ofPolicy = groundsIn(own, 'deleted', 'default');
      grants.push(grant(name, defaultText(own), `attached/${own.id}`, ofPolicy));
    }
    return grants;
  }
}

const idOf = ({ id, identity }: AccessKey): string => id ?? identity.userId;

function permissionsOf({ shared }: User | Role, ofCredentials: Grounds, grants: readonly Grant[]) {
  return {
    policies: grants.map(({ text }) => text),
    policyNames: grants.map(({ name }) => name),
    grounds: { ofCredentials, ofPolicies: grants.map(({ grounds }) => grounds) },
    ...(shared?.suffix !== undefined && { nameSuffix: shared.suffix }),
  };
}

function anonymousIn(projectId: string) {
  return {
    projectId,
    projectName: undefined,
    domainId: undefined,
    domainName: undefined,
    roles: [],
    reseller: false,
    expiresMs: undefined,
  };
}
