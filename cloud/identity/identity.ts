/** Identity as the rest of the program sees it. */
import type { MountableService, PolicyRules } from '#cloud/api';
import { type Account, type AccountSummary, Accounts, type NewAccount } from './accounts.ts';
import { Authenticator, type Issued } from './authenticate/authenticator.ts';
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
import { FederatedLogIns } from './federation/federated-log-in.ts';
import { OpenIdProviders, type SignOnTokens } from './federation/openid.ts';
import { findProject, type ProjectOwner, projectIds } from './project-owners.ts';
import type { RegionLink } from './regions/region-link.ts';
import type { IdentityReplication } from './regions/replication.ts';
import { mayRequest, type ServiceRequest } from './rules/access-rules.ts';
import { isProjectOpen } from './rules/context.ts';
import { findS3Access, type KeyPair, type S3Access } from './rules/s3-keys.ts';
import { identityService } from './service.ts';
import {
  limitDelegation,
  memberDelegation,
  standingOf,
  stands,
  userOfDelegation,
} from './standing.ts';
import type { TokenInfo } from './tokens/signed-tokens.ts';
import { Tokens } from './tokens/tokens.ts';

export interface IdentityOptions extends CoreOptions {
  /** Policy rules that replace the defaults. */
  readonly policy?: PolicyRules;
}

/** What the follower asks of the control plane. Arguments and results are plain data. */
export interface IdentitySource {
  /** Brings the copy's file up to date; `repair` if it is missing or damaged. */
  publishIdentity(how: 'update' | 'repair'): Promise<void>;
  /** Swift's login by `project:user`. */
  logIn(projectUser: string, password: string): Promise<Issued | undefined>;
  /** A token that the control plane has lent to one of its services, and that ends with its process. */
  validateLentToken(token: string): Promise<TokenInfo | undefined>;
}

export interface Identity {
  /** The HTTP API, to be mounted on an API server. */
  readonly service: MountableService;
  /** Answers the data plane's follower. */
  readonly source: IdentitySource;
  /**
   * Fills an empty state (true when it was), and writes into the catalog where this program's services are, identity's
   * own included. Call once at every start.
   */
  bootstrap(admin: AdminCredentials, endpoints: readonly CatalogEntry[]): Promise<boolean>;
  /** TempAuth's login by `project:user`; nothing when the pair is not good. */
  authenticatePassword(projectUser: string, password: string): Promise<Issued | undefined>;
  /**
   * What a token stands for now; nothing when it is not valid, or not for this request. Who does not say what the request
   * is has no use of tokens that are confined to some. No request leaves the process.
   */
  validateToken(token: string, request?: ServiceRequest): Promise<TokenInfo | undefined>;
  /**
   * What lets a service of this cloud act for the owner of a valid token once the request is over: a text to be kept, without
   * secrets in it. It is never stronger than the token, and ends with the credential that the token was got with. It belongs
   * to what that user wrote: another user's request that keeps any of it must not replace it with a stronger one.
   */
  delegate(token: string): Promise<string>;
  /** A token of a delegation, for requests within this process; nothing when the user, the rights or the credential are gone. */
  tokenOf(delegation: string): Promise<string | undefined>;
  /** The delegation without the roles that `bound` lacks; the same text if there are none. */
  limitDelegation(delegation: string, bound: string): string;
  /** The delegation with no roles but `member` and `reader`. */
  memberDelegation(delegation: string): string;
  userOfDelegation(delegation: string): string;
  s3Secret(accessKey: string): Promise<S3Access | undefined>;
  findOwner(query: { readonly id: string }): Promise<ProjectOwner | undefined>;
  /** A project of the default domain by its name. */
  projectId(name: string): Promise<string | undefined>;
  hasProject(id: string): Promise<boolean>;
  projectIds(): Promise<string[]>;
  /** Whether a token for the project could be of use: it is there and enabled, with all that is above it. */
  isProjectOpen(id: string): Promise<boolean>;
  createUser(account: NewAccount): Promise<Account>;
  createS3Key(project: string, userName: string): Promise<KeyPair>;
  listUsers(): Promise<AccountSummary[]>;
  setPassword(userName: string, password: string): Promise<void>;
  hasPassword(userName: string, password: string): Promise<boolean>;
  removeUser(userName: string): Promise<void>;
  /** Whether what `standingOf` a token's owner said is still so. */
  stands(standing: string): Promise<boolean>;
  /** Verifies a provider's ID token. Returns a ticket that the federated login route accepts once as a bearer token. */
  signOn(tokens: SignOnTokens): Promise<string>;
  /** Revokes every token of the login that `token` came from, even if `token` itself is no longer valid. */
  endLogIn(token: string): Promise<void>;
  /** Signs with a new key from now on; nobody is logged out. */
  rotateTokenKey(): Promise<void>;
  /** Called after every change of users, roles, keys or revocations: what was validated before may not hold. */
  onRevoked(listener: () => void): () => void;
  /** Whether this cloud has joined other regions. If so, `replicate` must be called before any change. */
  isJoined(): boolean;
  /** Starts sharing identity with other regions. Call it once. */
  replicate(link: RegionLink): Promise<IdentityReplication>;
  close(): Promise<void>;
}

export async function createIdentity(options: IdentityOptions): Promise<Identity> {
  const core = new IdentityCore(options);
  const contexts = new Contexts(core);
  const tokens = new Tokens(core, contexts);
  const directories = new Directories(core);
  const authenticator = new Authenticator(core, tokens, directories);
  const accounts = new Accounts(core, authenticator);
  const providers = new OpenIdProviders(options.clock, options.random);
  const federated = new FederatedLogIns(core, providers, authenticator);
  await core.open();
  const current = (delegation: string) => core.formerNames.withMergedRoles(delegation);
  let catalog: readonly CatalogEntry[] = [];
  return {
    service: identityService(
      { core, tokens, authenticator, contexts, federated, directories },
      options.policy ?? {},
    ),
    source: {
      publishIdentity: async (how) => core.publisher?.[how](),
      logIn: (projectUser, password) => accounts.logIn(projectUser, password),
      validateLentToken: (token) => tokens.lent.validate(token),
    },
    bootstrap: async (admin, endpoints) => {
      const first = await bootstrap(core, admin);
      catalog = endpoints;
      core.ownUrls = new Map(endpoints.map(({ type, url }) => [type, url]));
      // A joined region must start without identity's home, so it publishes in the background.
      if (!core.formerNames.isJoined) await publishCatalog(core, endpoints);
      else core.isCatalogPending = true;
      return first;
    },
    authenticatePassword: (projectUser, password) => accounts.logIn(projectUser, password),
    validateToken: async (token, request) => {
      const info = await tokens.validate(token);
      return info !== undefined && mayRequest(info, request) ? info : undefined;
    },
    delegate: async (token) => {
      const info = await tokens.validate(token);
      if (info === undefined) throw identityFailure('unauthorized');
      return standingOf(info);
    },
    tokenOf: (delegation) => tokens.lent.tokenOf(current(delegation)),
    limitDelegation: (delegation, bound) => limitDelegation(current(delegation), current(bound)),
    memberDelegation,
    userOfDelegation,
    s3Secret: (accessKey) => findS3Access(core, contexts, accessKey),
    findOwner: ({ id }) => findProject(core.facts, id),
    projectId: (name) => accounts.findId(core.db, 'project', name),
    hasProject: async (id) => (await findProject(core.facts, id)) !== undefined,
    projectIds: () => projectIds(core.db),
    isProjectOpen: (id) => isProjectOpen(core.facts, id),
    createUser: (account) => accounts.create(account),
    createS3Key: (project, userName) => accounts.createS3Key(project, userName),
    listUsers: () => accounts.list(),
    setPassword: (userName, password) => accounts.setPassword(userName, password),
    hasPassword: (userName, password) => accounts.hasPassword(userName, password),
    removeUser: (userName) => accounts.remove(userName),
    stands: (standing) => stands(core, contexts, current(standing)),
    signOn: (signedOn) => providers.signOn(signedOn),
    endLogIn: async (token) => {
      const auditChainId = (await core.keyring.verify(token))?.auditIds[1];
      if (auditChainId !== undefined)
        await core.change((transaction) => core.revoke(transaction, { auditChainId }));
    },
    rotateTokenKey: () => core.rotateTokenKey(),
    onRevoked: (listener) => core.onChanged(listener),
    isJoined: () => core.formerNames.isJoined,
    replicate: async (link) =>
      (await import('./regions/replication.ts')).IdentityReplication.open(
        core,
        link,
        () => catalog,
      ),
    close: () => core.close(),
  };
}
