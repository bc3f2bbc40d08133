/**
 * Authenticates a login and issues a token.
 *
 * 1. Every method of the request must succeed, all for the same user.
 * 2. Together with the methods of an auth receipt, the methods must satisfy an MFA rule; otherwise
 *    a receipt is issued.
 * 3. The user must have a role in the requested scope, or be the trustee of the trust.
 *
 * Every rejection is the same 401 and takes equally long, so it does not reveal what exists.
 */

import { timingSafeEqual } from 'node:crypto';
import { findRows } from '#core/state';
import type { IdentityCore } from '../core.ts';
import type { Directories } from '../directory/directories.ts';
import { forbidden, forbiddenAction, identityFailure } from '../failures.ts';
import { LoginUses } from '../login-uses.ts';
import { factorRulesOf } from '../resources/actors/user-options.ts';
import { consumeTrust } from '../resources/roles/trust-rows.ts';
import { users } from '../resources/rows.ts';
import { cutoffOf } from '../rules/context.ts';
import { findUsableTrust } from '../rules/trusts.ts';
import type { UserRow } from '../tables.ts';
import type { FederatedClaims, TokenScope } from '../tokens/claims.ts';
import { isActingForUser } from '../tokens/delegation-tokens.ts';
import type { TokenInfo } from '../tokens/signed-tokens.ts';
import type { Tokens } from '../tokens/tokens.ts';
import { PasscodeGuesses } from './passcode-guesses.ts';
import { PasswordAuthenticator, type ProvenUser } from './passwords.ts';
import { decryptReceipt, encryptReceipt, type Receipt } from './receipts.ts';
import {
  type DomainReference,
  findDomainBy,
  findProjectBy,
  findUserBy,
  type Reference,
} from './references.ts';
import { SecondFactors } from './second-factor.ts';

export type { DomainReference, Reference } from './references.ts';

export type AuthCredential =
  | { readonly method: 'password'; readonly user: Reference; readonly password: string }
  | { readonly method: 'totp'; readonly user: Reference; readonly passcode: string }
  | { readonly method: 'token'; readonly token: string }
  | {
      readonly method: 'application_credential';
      readonly credential: { readonly id?: string | undefined; readonly name?: string | undefined };
      readonly user: Reference | undefined;
      readonly secret: string;
    };

export type RequestedScope =
  /** No scope was requested: the user's default project is used if possible. */
  | { readonly kind: 'default' }
  | { readonly kind: 'unscoped' }
  | { readonly kind: 'project'; readonly project: Reference }
  | { readonly kind: 'domain'; readonly domain: DomainReference }
  | { readonly kind: 'system' }
  | { readonly kind: 'trust'; readonly trustId: string };

export interface IssuedToken {
  readonly token: string;
  readonly info: TokenInfo;
}

/** The factors so far are valid but insufficient. */
export interface PartialLogIn {
  readonly text: string;
  readonly receipt: Receipt;
  readonly user: UserRow;
  readonly required: readonly (readonly string[])[];
}

export interface AuthResult {
  readonly userId: string;
  readonly methods: readonly string[];
  /** The user's cutoff at the time of the proof; by default the current cutoff. */
  readonly cutoffUs?: number | undefined;
  readonly parent?: TokenInfo;
  readonly applicationCredential?: { readonly id: string; readonly projectId: string };
  readonly federated?: FederatedClaims;
}

type ProvenLogIn = AuthResult & { readonly cutoffUs: number };

export const authMethods = [
  'password',
  'token',
  'totp',
  'application_credential',
  'mapped',
  'oauth1',
] as const;

const ownMethods = ['password', 'totp', 'application_credential'];

export class Authenticator {
  readonly factors: SecondFactors;
  private readonly guesses: PasscodeGuesses;
  private readonly core: IdentityCore;
  private readonly tokens: Tokens;
  private readonly passwords: PasswordAuthenticator;
  private readonly uses: LoginUses;

  constructor(core: IdentityCore, tokens: Tokens, directories: Directories) {
    this.core = core;
    this.tokens = tokens;
    this.factors = new SecondFactors(core);
    this.guesses = new PasscodeGuesses(core.clock);
    this.uses = new LoginUses(core);
    this.passwords = new PasswordAuthenticator(core, directories);
  }

  /** Like `authenticate`, for clients without MFA support: fails instead of issuing a receipt. */
  async logIn(proofs: readonly AuthCredential[], requested: RequestedScope): Promise<IssuedToken> {
    const result = await this.authenticate(proofs, requested);
    if ('receipt' in result) throw refused();
    return result;
  }

  async authenticate(
    proofs: readonly AuthCredential[],
    requested: RequestedScope,
    receiptText?: string,
  ): Promise<IssuedToken | PartialLogIn> {
    const receipt = receiptText === undefined ? undefined : decryptReceipt(this.core, receiptText);
    const proven: AuthResult[] = [];
    // The passcode comes last, so that a mistyped password does not use up a recovery code.
    const isPasscode = ({ method }: AuthCredential) => Number(method === 'totp');
    for (const proof of proofs.toSorted((a, b) => isPasscode(a) - isPasscode(b))) {
      const knowsPasswordOf = [...proven, receipt].find((one) => one?.methods.includes('password'));
      proven.push(await this.prove(proof, requested, knowsPasswordOf?.userId));
    }
    const [first] = proven;
    if (first === undefined || proven.some((other) => other.userId !== first.userId))
      throw refused();
    if (receiptText !== undefined && receipt?.userId !== first.userId)
      throw identityFailure('receipt-missing');
    const methods = [
      ...new Set([...proven.flatMap((other) => other.methods), ...(receipt?.methods ?? [])]),
    ];
    const user = await users.find(this.core.db, first.userId);
    if (user === undefined) throw refused();
    const required = await this.factorsStillNeeded(user, methods);
    const current = await cutoffOf(this.core.facts, user.id);
    const cutoffUs = Math.min(...[...proven, receipt].map((one) => one?.cutoffUs ?? current));
    const login = { userId: user.id, methods, cutoffUs };
    if (required.length > 0) return { ...encryptReceipt(this.core, login), user, required };
    if (methods.includes('password') || methods.includes('totp'))
      await this.passwords.noteSuccess(user);
    return this.issueFor({ ...merged(proven), ...login }, requested);
  }

  async issueFor(result: AuthResult, requested: RequestedScope): Promise<IssuedToken> {
    const cutoffUs = result.cutoffUs ?? (await cutoffOf(this.core.facts, result.userId));
    const proven = { ...result, cutoffUs };
    const issued =
      requested.kind === 'trust'
        ? await this.issueByTrust(proven, requested.trustId)
        : ((await this.issueByFormerName(proven, requested)) ??
          (await this.issue(proven, requested)));
    if (issued === undefined) throw refused();
    this.uses.note(issued.info);
    return issued;
  }

  /** The user's own rules, and then the rules of the settings. */
  private async factorsStillNeeded(user: UserRow, methods: readonly string[]) {
    const isOwnLogIn = methods.some((method) => ownMethods.includes(method));
    // The provider of a single sign-on has its own rules.
    if (!isOwnLogIn) return [];
    const own = missingFactors(user, methods);
    const isHalf = methods.includes('password') !== methods.includes('totp');
    if (own.length > 0 || !isHalf || !(await this.factors.isRequiredOf(user.id))) return own;
    if (await this.factors.isEnrolled(user.id)) return [['password', 'totp']];
    throw identityFailure('second-factor-missing', { user: user.name });
  }

  /** Authenticates a user who changes their own second factor. Returns the user's ID. */
  async proveOwner(
    { password, ...reference }: Reference & { readonly password: string },
    passcode?: string,
  ): Promise<string> {
    const { user } = await this.passwords.proveLogIn(reference, password);
    if (passcode !== undefined) await this.proveTotp({ id: user.id }, passcode, user.id);
    return user.id;
  }

  /**
   * Verifies the password for a password change. A user with a second factor must also have
   * logged in with that factor, unless the password has expired and so gives no token.
   */
  async proveForChange(userId: string, password: string, caller?: TokenInfo): Promise<ProvenUser> {
    const { user, cutoffUs } = await this.passwords.prove({ id: userId }, password, 'change it');
    const isOwnLogIn =
      caller?.user.id === user.id && !caller.trust && !caller.applicationCredential;
    const methods = ['password', ...(isOwnLogIn ? caller.methods : [])];
    if (missingFactors(user, ['password']).length === 0) await this.passwords.noteSuccess(user);
    else if (missingFactors(user, methods).length > 0 && !(await this.passwords.hasExpired(user)))
      throw forbidden(
        `User ${user.name} has a second factor. Log in with it, and then change the password.`,
      );
    return { user, cutoffUs };
  }

  /**
   * Scopes to the project that had this name before a region join, if the user has a role there.
   */
  private async issueByFormerName(
    proven: ProvenLogIn,
    requested: RequestedScope,
  ): Promise<IssuedToken | undefined> {
    if (requested.kind !== 'project') return undefined;
    const project = this.core.formerNames.resolve('project', requested.project);
    return project && this.issue(proven, { kind: 'project', project });
  }

  private async issue(
    proven: ProvenLogIn,
    requested: RequestedScope,
  ): Promise<IssuedToken | undefined> {
    const scope = await this.scopeOf(proven, requested);
    if (scope === undefined) return undefined;
    const { applicationCredential, ...rest } = proven;
    const request = {
      ...rest,
      ...(applicationCredential === undefined
        ? {}
        : { applicationCredentialId: applicationCredential.id }),
    };
    const issued = await this.tokens.issue({ ...request, scope });
    if (issued !== undefined || requested.kind !== 'default') return issued;
    // An unusable default project must not prevent the login.
    if (applicationCredential !== undefined) return undefined;
    return this.tokens.issue({ ...request, scope: { kind: 'unscoped' } });
  }

  /** Only the trustee gets a token; other users cannot tell that the trust exists. */
  private async issueByTrust(
    proven: ProvenLogIn,
    trustId: string,
  ): Promise<IssuedToken | undefined> {
    const trust = await findUsableTrust(this.core.facts, trustId, this.core.clock.latestUs());
    if (trust === undefined || trust.trustee_user_id !== proven.userId) return undefined;
    if (proven.applicationCredential !== undefined) return undefined;
    const issued = await this.tokens.issue({
      ...proven,
      userId: trust.impersonation === 1 ? trust.trustor_user_id : trust.trustee_user_id,
      scope:
        trust.project_id === null
          ? { kind: 'unscoped' }
          : { kind: 'project', projectId: trust.project_id },
      trustId,
    });
    if (issued === undefined) return undefined;
    if (!(await consumeTrust(this.core, trustId)))
      throw forbidden(`No remaining uses for trust: ${trustId}.`);
    return issued;
  }

  private async scopeOf(
    proven: AuthResult,
    requested: RequestedScope,
  ): Promise<TokenScope | undefined> {
    const { db } = this.core;
    const credential = proven.applicationCredential;
    if (credential !== undefined) {
      // The credential fixes the scope; the request may name only the same project.
      const named =
        requested.kind === 'project' ? await findProjectBy(db, requested.project) : undefined;
      const fits = requested.kind === 'default' || named === credential.projectId;
      return fits ? { kind: 'project', projectId: credential.projectId } : undefined;
    }
    switch (requested.kind) {
      case 'unscoped':
      case 'system':
        return requested;
      case 'default':
        // A federated login starts unscoped.
        return proven.federated === undefined
          ? this.defaultScopeOf(proven.userId)
          : { kind: 'unscoped' };
      case 'domain': {
        const domainId = await findDomainBy(db, requested.domain);
        return domainId === undefined ? undefined : { kind: 'domain', domainId };
      }
      case 'project': {
        const projectId = await findProjectBy(db, requested.project);
        return projectId === undefined ? undefined : { kind: 'project', projectId };
      }
      case 'trust':
        return undefined;
    }
  }

  private async defaultScopeOf(userId: string): Promise<TokenScope> {
    const projectId = (await users.find(this.core.db, userId))?.default_project_id ?? null;
    return projectId === null ? { kind: 'unscoped' } : { kind: 'project', projectId };
  }

  private async prove(
    proof: AuthCredential,
    requested: RequestedScope,
    knowsPasswordOf: string | undefined,
  ): Promise<AuthResult> {
    switch (proof.method) {
      case 'password': {
        const { user, cutoffUs } = await this.passwords.proveLogIn(proof.user, proof.password);
        return { userId: user.id, methods: ['password'], cutoffUs };
      }
      case 'totp':
        return this.proveTotp(proof.user, proof.passcode, knowsPasswordOf);
      case 'token':
        return this.proveToken(proof.token, requested);
      case 'application_credential':
        return this.proveApplicationCredential(proof);
    }
  }

  private async proveTotp(
    reference: Reference,
    passcode: string,
    knowsPasswordOf: string | undefined,
  ): Promise<AuthResult> {
    const { db } = this.core;
    const user = await findUserBy(db, reference);
    // Six digits are easy to guess, so failures count towards lockout like wrong passwords.
    if (user === undefined || user.enabled === 0 || this.passwords.isLocked(user)) throw refused();
    const rows = await findRows(db, 'identity_credential', { user_id: user.id, type: 'totp' });
    // Counted apart, so that a stranger without the password cannot make the user wait.
    const knowsPassword = knowsPasswordOf === user.id;
    const guesser = `${rows[0]?.id} ${knowsPassword}`;
    const verdict = this.guesses.admit(guesser)
      ? await this.factors.spendPasscode(rows, passcode)
      : 'wrong';
    // Clients log in for each command, so a user's second command must not lead to lockout.
    if (verdict === 'used' && knowsPassword) throw identityFailure('passcode-used');
    const right =
      verdict === 'right' ||
      (knowsPassword && (await this.factors.spendRecoveryCode(user.id, passcode)));
    if (!right) {
      await this.passwords.countFailure(user);
      throw refused();
    }
    this.guesses.forget(guesser);
    return { userId: user.id, methods: ['totp'] };
  }

  private async proveToken(token: string, requested: RequestedScope): Promise<AuthResult> {
    const info = await this.tokens.validate(token);
    // Keystone returns 404 here, and clients that renew tokens distinguish it from 401.
    if (info === undefined) throw identityFailure('token-missing');
    refuseExchange(info, requested);
    const { federated } = info;
    return {
      userId: info.user.id,
      methods: [...new Set([...info.methods, 'token'])],
      cutoffUs: info.cutoffUs,
      parent: info,
      ...(federated === undefined ? {} : { federated }),
    };
  }

  private async proveApplicationCredential(
    proof: Extract<AuthCredential, { method: 'application_credential' }>,
  ): Promise<AuthResult> {
    const { db } = this.core;
    const { id, name } = proof.credential;
    const user = proof.user === undefined ? undefined : await findUserBy(db, proof.user);
    let query = db.selectFrom('identity_application_credential').selectAll();
    if (id !== undefined) query = query.where('id', '=', id);
    else query = query.where('name', '=', name ?? '').where('user_id', '=', user?.id ?? '');
    const row = await query.executeTakeFirst();
    const right = await this.core.passwords.verify(proof.secret, row?.secret_hash, id ?? name);
    if (row === undefined || !right) throw refused();
    return {
      userId: row.user_id,
      methods: ['application_credential'],
      applicationCredential: { id: row.id, projectId: row.project_id },
    };
  }
}

const refused = () => identityFailure('unauthorized');

/** A delegated or restricted token must not be exchanged for a stronger token. */
function refuseExchange(info: TokenInfo, requested: RequestedScope): void {
  if (info.trust !== undefined)
    throw forbiddenAction(
      'Using trust-scoped token to create another token. Create a new trust-scoped token instead',
    );
  if (info.applicationCredential !== undefined || isActingForUser(info))
    throw forbiddenAction('Using a delegated token to create another token is not allowed.');
  if (info.scope.kind === 'system' && (requested.kind === 'project' || requested.kind === 'domain'))
    throw forbiddenAction(
      'Using a system-scoped token to create a project-scoped or domain-scoped token is not allowed.',
    );
}

/** Returns the user's MFA rules if these methods satisfy none of them. */
export function missingFactors(
  user: UserRow,
  methods: readonly string[],
): readonly (readonly string[])[] {
  const known: ReadonlySet<string> = new Set(authMethods);
  const rules = factorRulesOf(user)
    // As in Keystone, an unsupported method is dropped from its rule.
    .map((rule) => rule.filter((method) => known.has(method)))
    .filter((rule) => rule.length > 0);
  const met = rules.some((rule) => rule.every((method) => methods.includes(method)));
  return met ? [] : rules;
}

function merged(proven: readonly AuthResult[]): Omit<AuthResult, 'userId' | 'methods'> {
  const parent = proven.find((one) => one.parent !== undefined)?.parent;
  const applicationCredential = proven.find(
    (one) => one.applicationCredential !== undefined,
  )?.applicationCredential;
  const federated = proven.find((one) => one.federated !== undefined)?.federated;
  return {
    ...(parent === undefined ? {} : { parent }),
    ...(applicationCredential === undefined ? {} : { applicationCredential }),
    ...(federated === undefined ? {} : { federated }),
  };
}

/** Compares in constant time for strings of equal length. */
export function sameSecret(actual: string, expected: string): boolean {
  const left = Buffer.from(actual);
  const right = Buffer.from(expected);
  return left.length === right.length && timingSafeEqual(left, right);
}
