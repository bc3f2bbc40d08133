/** The credentials of IAM users and STS sessions. A session exists only in its token. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Clock, Random } from '#common';
import type { Records } from '#objects';
import type { AccessKey, Authenticator, Identity } from '../../authenticator.ts';
import { accountNumber } from '../access/account-number.ts';
import { ownerId } from '../access/owner-id.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { AccountKeys } from '../sigv4/find-key.ts';
import { findPolicyText } from './policy-arns.ts';
import { SecretCipher } from './secret-cipher.ts';
import { type Group, IamStore, type Role, type User } from './store.ts';

const SessionDocument = Type.Object({
  key: Type.String(),
  secret: Type.String(),
  untilMs: Type.Number(),
  /** The access key that requested the session. Deleting it ends the session. */
  base: Type.String(),
  role: Type.Optional(
    Type.Object({ account: Type.String(), name: Type.String(), session: Type.String() }),
  ),
  policy: Type.Optional(Type.String()),
});
type Session = Static<typeof SessionDocument>;

export interface SessionRequest {
  readonly base: string;
  readonly lifeS: number;
  readonly role?: { readonly account: string; readonly name: string; readonly session: string };
  readonly policy?: string;
}

export interface SessionKeys {
  readonly accessKey: string;
  readonly secret: string;
  readonly token: string;
  readonly untilMs: number;
}

export interface AccountsOptions {
  readonly authenticator: Pick<Authenticator, 's3Secret' | 'isProjectOpen' | 'onRevoked'>;
  readonly records: Records;
  readonly secret: Buffer;
  /** Added to `secret` for session tokens. A new value ends all sessions. */
  readonly sessionKey?: (() => string | undefined) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** A change counter that the workers of a process share. */
  readonly changes?: Int32Array | undefined;
}

const idLetters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const cacheMs = 2_000;
const cacheMax = 10_000;

export class Accounts implements AccountKeys {
  readonly store: IamStore;
  private readonly options: AccountsOptions;
  private sessions: { readonly key: string; readonly cipher: SecretCipher } | undefined;
  private readonly secrets: SecretCipher;
  private readonly known = new Map<
    string,
    { readonly key: AccessKey | undefined; readonly untilMs: number; readonly change: number }
  >();
  private readonly numbered = new Set<string>();
  /** Invalidates cache entries that were loaded before a change. */
  private readonly changes: Int32Array;
  readonly close: () => void;

  constructor(options: AccountsOptions) {
    this.options = options;
    this.changes = options.changes ?? new Int32Array(1);
    this.store = new IamStore(options.records);
    this.secrets = new SecretCipher(options.secret, 'access keys', options.random);
    this.close = options.authenticator.onRevoked(() => this.forget());
  }

  private get tokens(): SecretCipher {
    const { secret, sessionKey, random } = this.options;
    const key = sessionKey?.() ?? '';
    if (this.sessions?.key !== key) {
      const both = Buffer.concat([secret, Buffer.from(key)]);
      this.sessions = { key, cipher: new SecretCipher(both, 'session tokens', random) };
    }
    return this.sessions.cipher;
  }

  newId(prefix: string): string {
    const bytes = this.options.random.bytes(16);
    return prefix + [...bytes].map((byte) => idLetters[byte & 31]).join('');
  }

  async createKey(
    account: string,
    user: string,
  ): Promise<{ readonly id: string; readonly secret: string }> {
    const id = this.newId('AKIA');
    const secret = this.options.random.bytes(30).toString('base64');
    await this.store.putKey(id, { account, user, sealed: this.secrets.encrypt(secret) });
    return { id, secret };
  }

  /** A change takes effect immediately in this process, and within seconds in others. */
  forget(): void {
    Atomics.add(this.changes, 0, 1);
    this.known.clear();
  }

  async findUserKey(accessKey: string): Promise<AccessKey | undefined> {
    if (!/^AKIA[A-Z2-7]{16}$/.test(accessKey)) return undefined;
    const nowMs = this.options.clock.monotonicMs();
    const known = this.known.get(accessKey);
    const change = Atomics.load(this.changes, 0);
    if (known?.change === change && known.untilMs > nowMs) return known.key;
    const key = await this.loadUserKey(accessKey);
    if (this.known.size >= cacheMax) this.known.clear();
    this.known.set(accessKey, { key, untilMs: nowMs + cacheMs, change });
    return key;
  }

  private async loadUserKey(accessKey: string): Promise<AccessKey | undefined> {
    const stored = await this.store.findKey(accessKey);
    const secret = stored && this.secrets.decrypt(stored.sealed);
    if (stored === undefined || secret === undefined) return undefined;
    if (!(await this.isOpen(stored.account))) return undefined;
    const user = await this.store.users.find(stored.account, stored.user);
    if (user?.keys.some(({ id, active }) => id === accessKey && active) !== true) return undefined;
    return { secret, identity: await this.identityOf(stored.account, user) };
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
  startSession({ base, lifeS, role, policy }: SessionRequest): SessionKeys {
    const untilMs = this.options.clock.latestUs() / 1000 + lifeS * 1000;
    const session: Session = {
      key: this.newId('ASIA'),
      secret: this.options.random.bytes(30).toString('base64'),
      untilMs,
      base,
      ...(role === undefined ? {} : { role }),
      ...(policy === undefined ? {} : { policy }),
    };
    const token = this.tokens.encrypt(JSON.stringify(session));
    return { accessKey: session.key, secret: session.secret, token, untilMs };
  }

  async openSession(accessKey: string, token: string): Promise<AccessKey> {
    const text = token.length > 16_384 ? undefined : this.tokens.decrypt(token);
    if (text === undefined) throw new S3Failure('InvalidToken');
    const session = Value.Parse(SessionDocument, JSON.parse(text));
    if (session.key !== accessKey) throw new S3Failure('InvalidToken');
    if (session.untilMs <= this.options.clock.latestUs() / 1000)
      throw new S3Failure('ExpiredToken');
    const { s3Secret } = this.options.authenticator;
    const base = (await s3Secret(session.base)) ?? (await this.findUserKey(session.base));
    if (base === undefined) throw new S3Failure('InvalidAccessKeyId');
    const identity = await this.sessionIdentity(base.identity, session);
    return { secret: session.secret, identity };
  }

  private async sessionIdentity(base: Identity, session: Session): Promise<Identity> {
    const limits = session.policy === undefined ? {} : { sessionPolicy: session.policy };
    if (session.role === undefined) return { ...base, ...limits };
    const { account, name, session: sessionName } = session.role;
    const role = await this.findRole(account, name);
    if (role === undefined) throw new S3Failure('InvalidToken');
    const project = ownerId(account);
    return {
      ...anonymousIn(project),
      userId: `${role.id}:${sessionName}`,
      userName: sessionName,
      policies: await this.policiesOf(account, role),
      roleArn: `arn:aws:iam::${project}:role${role.path}${role.name}`,
      sessionArn: `arn:aws:sts::${project}:assumed-role/${role.name}/${sessionName}`,
      ...limits,
    };
  }

  private async identityOf(account: string, user: User): Promise<Identity> {
    const projectId = ownerId(account);
    const policies = [...(await this.policiesOf(account, user))];
    for (const name of user.groups ?? []) {
      const group = await this.store.groups.find(account, name);
      if (group !== undefined) policies.push(...(await this.policiesOf(account, group)));
    }
    const { id: userId, name: userName, path: userPath } = user;
    return { ...anonymousIn(projectId), userId, userName, userPath, policies };
  }

  /** The inline policies, and the current versions of the attached ones. */
  private async policiesOf(
    account: string,
    { policies, attached }: User | Group | Role,
  ): Promise<readonly string[]> {
    const texts = Object.values(policies);
    for (const arn of attached) {
      const text = await findPolicyText(this.store, account, arn);
      if (text !== undefined) texts.push(text);
    }
    return texts;
  }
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
