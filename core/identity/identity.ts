/** The interface of identity for other modules. */
import type { CredentialRecord } from '#common/credentials';
import type { MountableService, PolicyRules } from '#core/api';
import { type Account, Accounts, type NewAccount } from './accounts.ts';
import { Authenticator, type IssuedToken } from './authenticate/authenticator.ts';
import type { SecondFactors } from './authenticate/second-factor.ts';
import {
  authorizationSnapshotOf,
  isAuthorized,
  limitDelegation,
  memberDelegation,
  parseAuthorizationSnapshot,
  userOfDelegation,
} from './authorization-snapshot.ts';
import {
  type AdminCredentials,
  bootstrap,
  type CatalogEntry,
  publishCatalog,
} from './bootstrap.ts';
import { Contexts } from './contexts.ts';
import { type CoreOptions, IdentityCore } from './core.ts';
import { Directories } from './directory/directories.ts';
import { identityFailure } from './failures.ts';
import { FederatedLogIns, type SignOnClients } from './federation/federated-log-in.ts';
import { OpenIdProviders, type SignOnTokens } from './federation/openid.ts';
import { HeldCredentials } from './held-credentials.ts';
import { startKeyUsePruning } from './key-use-pruning.ts';
import { OperatorIdentity } from './operator-identity.ts';
import { findProject, type ProjectOwner, projectIds } from './project-owners.ts';
import { type ProjectSummary, projectSummaries } from './project-summaries.ts';
import { discardNotes } from './regions/history.ts';
import type { RegionLink } from './regions/region-link.ts';
import type { IdentityReplication } from './regions/replication.ts';
import { RevocationLog, type RevocationStore } from './revocation-log.ts';
import { mayRequest, type ServiceRequest } from './rules/access-rules.ts';
import { isProjectOpen } from './rules/context.ts';
import { parentOfToken } from './rules/parents.ts';
import { effectiveRoles } from './rules/roles.ts';
import { findS3Access, type KeyPair, type S3Access } from './rules/s3-keys.ts';
import { identityService } from './service.ts';
import type { TokenInfo } from './tokens/signed-tokens.ts';
import { Tokens } from './tokens/tokens.ts';

export interface IdentityOptions extends CoreOptions {
  readonly policy?: PolicyRules;
  readonly signOnClients?: SignOnClients | undefined;
}

/** The follower's calls to the control plane. Arguments and results are plain data. */
export interface IdentitySource {
  /** Brings the copy's file up to date; `repair` if it is missing or damaged. */
  publishIdentity(how: 'update' | 'repair'): Promise<void>;
  logIn(projectUser: string, password: string): Promise<IssuedToken | undefined>;
  /** Validates a delegation token, which exists only in the control plane's memory. */
  validateLentToken(token: string): Promise<TokenInfo | undefined>;
}

export interface Identity {
  readonly service: MountableService;
  readonly source: IdentitySource;
  readonly operator: OperatorIdentity;
  readonly secondFactors: SecondFactors;
  /**
   * For the operator, who could reset the factor anyway. Undefined if the user has no second
   * factor.
   */
  tokenPastSecondFactor(userId: string): Promise<string | undefined>;
  readonly credentials: HeldCredentials;
  /** The record of a credential that the token's user creates now. */
  newRecord(token: string): Promise<CredentialRecord>;
  /** The record that a delegation of release 0.7 stands for. The record names only the user. */
  recordOfDelegation(delegation: string): Promise<CredentialRecord>;
  revocationLog(store: RevocationStore): RevocationLog;
  /** Call at every start. Initializes an empty database (true), and publishes the endpoints. */
  bootstrap(
    admin: AdminCredentials,
    endpoints: readonly CatalogEntry[],
    former?: readonly ProjectSummary[],
  ): Promise<boolean>;
  /** Call after `bootstrap`, at every start: a new administrator's password works only then. */
  hashFirstPassword(password: string): Promise<void>;
  /** TempAuth login by `project:user`; undefined for bad credentials. */
  authenticatePassword(projectUser: string, password: string): Promise<IssuedToken | undefined>;
  /**
   * Local. Undefined if the token is invalid, or has access rules that `request` does not match.
   */
  validateToken(token: string, request?: ServiceRequest): Promise<TokenInfo | undefined>;
  /**
   * Returns a delegation: a text without secrets that lets a service act for the token's user
   * later. A delegation is never stronger than the token, and ends with the login's credential.
   * Another user's request that keeps any of this user's input must not replace the delegation with
   * a stronger delegation.
   */
  delegate(token: string): Promise<string>;
  /** An in-process token; undefined once the user, the roles or the credential are gone. */
  tokenOf(delegation: string): Promise<string | undefined>;
  /**
   * Restricts a delegation to the roles of `bound`; returns the same text if no role is removed.
   */
  limitDelegation(delegation: string, bound: string): string;
  memberDelegation(delegation: string): string;
  userOfDelegation(delegation: string): string;
  s3Secret(accessKey: string): Promise<S3Access | undefined>;
  findOwner(query: { readonly id: string }): Promise<ProjectOwner | undefined>;
  /** Looks a project up in the default domain. */
  projectId(name: string): Promise<string | undefined>;
  hasProject(id: string): Promise<boolean>;
  /** Whether the user has the role `admin` in the project. */
  isAdmin(userId: string, projectId: string): Promise<boolean>;
  projectIds(): Promise<string[]>;
  projectSummaries(): Promise<ProjectSummary[]>;
  /** Whether the project exists, and the project and all its ancestors are enabled. */
  isProjectOpen(id: string): Promise<boolean>;
  createUser(account: NewAccount): Promise<Account>;
  createS3Key(project: string, userName: string): Promise<KeyPair>;
  replaceS3Key(project: string, user: string, accessKey: string, pair?: KeyPair): Promise<KeyPair>;
  renameUser(userName: string, name: string): Promise<void>;
  setPassword(userName: string, password: string): Promise<void>;
  hasPassword(userName: string, password: string): Promise<boolean>;
  removeUser(userName: string): Promise<void>;
  isStillAuthorized(authorization: string): Promise<boolean>;
  /** Verifies an ID token; returns a single-use bearer ticket for the federated login route. */
  signOn(tokens: SignOnTokens): Promise<string>;
  /** Revokes all tokens of the same login, even if `token` itself is no longer valid. */
  endLogIn(token: string): Promise<void>;
  /** Existing tokens stay valid. */
  rotateTokenKey(): Promise<void>;
  /** Ends all signed tokens, also in joined regions. Delegations stay valid. */
  replaceTokenKeys(): Promise<void>;
  /** Called after every change of users, roles, keys or revocations, to invalidate caches. */
  onRevoked(listener: () => void): () => void;
  /** In a joined region, `replicate` must be called before any change. */
  isJoined(): boolean;
  /** Starts sharing identity. Call it once. `isRestored`: the first start after a restore. */
  replicate(link: RegionLink, isRestored?: boolean): Promise<IdentityReplication>;
  /** For `status`: changes that joined regions have recently discarded. */
  notes(): Promise<string[]>;
  close(): Promise<void>;
}

export async function createIdentity(options: IdentityOptions): Promise<Identity> {
  const core = new IdentityCore(options);
  const contexts = new Contexts(core);
  const tokens = new Tokens(core, contexts);
  const directories = new Directories(core);
  const authenticator = new Authenticator(core, tokens, directories);
  const accounts = new Accounts(core, authenticator);
  const operator = new OperatorIdentity(core, accounts);
  const providers = new OpenIdProviders(options.clock, options.random);
  const clients = options.signOnClients ?? (() => []);
  const federated = new FederatedLogIns(core, { providers, authenticator, clients });
  await core.open();
  const pruning = core.s3Keys && startKeyUsePruning(core, core.s3Keys);
  const current = (delegation: string) => core.formerNames.withMergedRoles(delegation);
  let catalog: readonly CatalogEntry[] = [];
  return {
    service: identityService(
      { core, tokens, authenticator, contexts, federated, directories },
      options.policy ?? {},
    ),
    operator,
    secondFactors: authenticator.factors,
    tokenPastSecondFactor: async (userId) => {
      const { factors } = authenticator;
      if (!(await factors.isEnrolled(userId)) && !(await factors.isRequiredOf(userId))) return;
      const login = { userId, methods: ['password', 'totp'] };
      return (await authenticator.issueFor(login, { kind: 'unscoped' })).token;
    },
    credentials: new HeldCredentials(core, contexts),
    newRecord: async (token) => {
      const info = await tokens.validate(token);
      if (info === undefined) throw identityFailure('unauthorized');
      const roles = info.roles.map(({ name }) => name);
      return {
        parent: parentOfToken(info),
        roles,
        createdAtMs: Math.floor(core.clock.nowUs() / 1000),
      };
    },
    recordOfDelegation: async (delegation) => {
      const { userId, scope, federated, trustId, roleIds } = parseAuthorizationSnapshot(
        current(delegation),
      );
      const project = scope.kind === 'project' && { projectId: scope.projectId };
      const parent = {
        userId,
        ...project,
        ...(federated && { federated }),
        ...(trustId && { trustId }),
      };
      return { parent, roles: (await core.facts.find('role', roleIds)).map(({ name }) => name) };
    },
    revocationLog: (store) => new RevocationLog(core, store),
    source: {
      publishIdentity: async (how) => core.publisher?.[how](),
      logIn: (projectUser, password) => accounts.logIn(projectUser, password),
      validateLentToken: (token) => tokens.lent.validate(token),
    },
    bootstrap: async (admin, endpoints, former) => {
      const first = await bootstrap(core, admin, former);
      catalog = endpoints;
      core.ownUrls = new Map(endpoints.map(({ type, url }) => [type, url]));
      // A joined region must start without the home region, so it publishes in the background.
      if (!core.formerNames.isJoined) await publishCatalog(core, endpoints);
      else core.isCatalogPending = true;
      return first;
    },
    hashFirstPassword: (password) => accounts.hashFirstPassword(password),
    authenticatePassword: (projectUser, password) => accounts.logIn(projectUser, password),
    validateToken: async (token, request) => {
      const info = await tokens.validate(token);
      return info !== undefined && mayRequest(info, request) ? info : undefined;
    },
    delegate: async (token) => {
      const info = await tokens.validate(token);
      if (info === undefined) throw identityFailure('unauthorized');
      return authorizationSnapshotOf(info);
    },
    tokenOf: (delegation) => tokens.lent.tokenOf(current(delegation)),
    limitDelegation: (delegation, bound) => limitDelegation(current(delegation), current(bound)),
    memberDelegation,
    userOfDelegation,
    s3Secret: (accessKey) => findS3Access(core, contexts, accessKey),
    findOwner: ({ id }) => findProject(core.facts, id),
    projectId: (name) => accounts.findId(core.db, 'project', name),
    hasProject: async (id) => (await findProject(core.facts, id)) !== undefined,
    isAdmin: async (userId, id) => {
      const also = { nowUs: core.clock.nowUs() };
      const roles = await effectiveRoles(core.facts, userId, { type: 'project', id }, also);
      return roles.some(({ name }) => name === 'admin');
    },
    projectIds: () => projectIds(core.db),
    projectSummaries: () => projectSummaries(core.db),
    isProjectOpen: (id) => isProjectOpen(core.facts, id),
    createUser: (account) => accounts.create(account),
    createS3Key: (project, userName) => accounts.createS3Key(project, userName),
    replaceS3Key: (...key) => accounts.replaceS3Key(...key),
    renameUser: (userName, name) => accounts.rename(userName, name),
    setPassword: (userName, password) => accounts.setPassword(userName, password),
    hasPassword: (userName, password) => accounts.hasPassword(userName, password),
    removeUser: (userName) => operator.remove(userName),
    isStillAuthorized: (authorization) =>
      isAuthorized(core, contexts, parseAuthorizationSnapshot(current(authorization))),
    signOn: (signedOn) => providers.signOn(signedOn),
    endLogIn: async (token) => {
      const auditChainId = (await core.keyring.verify(token))?.auditIds[1];
      if (auditChainId !== undefined)
        await core.change((transaction) => core.revoke(transaction, { auditChainId }));
    },
    rotateTokenKey: () => core.rotateTokenKey(),
    replaceTokenKeys: () => core.change((transaction) => core.keyring.replace(transaction)),
    onRevoked: (listener) => core.onChanged(listener),
    isJoined: () => core.formerNames.isJoined,
    replicate: async (link, isRestored = false) =>
      (await import('./regions/replication.ts')).IdentityReplication.open({
        core,
        link,
        isRestored,
        catalog: () => catalog,
      }),
    notes: async () => (core.formerNames.isJoined ? discardNotes(core) : []),
    close: async () => {
      await pruning?.stop();
      await core.close();
    },
  };
}
