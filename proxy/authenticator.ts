/** What S3 and Swift need from an identity service, which `server/` provides. */
import type { Parent } from '#common/credentials';

type Grounds = Readonly<Record<string, Readonly<Record<string, number>>>>;

export interface Identity {
  readonly userId: string;
  readonly userName: string;
  /** The IAM path of the user; `/` by default. */
  readonly userPath?: string;
  /** Undefined for a token without project scope. */
  readonly projectId: string | undefined;
  readonly projectName: string | undefined;
  readonly domainId: string | undefined;
  readonly domainName: string | undefined;
  /** The two fields above refer to the project's domain. */
  readonly userDomainId?: string;
  /** Names that never match in ACLs, because they had another meaning before a region join. */
  readonly ambiguousNames?: readonly ('user' | 'project')[];
  /** The name before a region join changed it. S3 policies still match it. */
  readonly formerUserName?: string;
  readonly roles: readonly string[];
  /** May act on any account: an administrator of the whole cloud. */
  readonly reseller: boolean;
  /** For a token with access rules: whether they allow the request. */
  readonly permits?: (line: RequestLine) => boolean;
  /** For a token that an access key obtained: the key's SHA-256, in hexadecimal. */
  readonly accessKeyHash?: string;
  /** For a token: the user and the credential of its login, if known. */
  readonly login?: Parent;
  /** Milliseconds since 1970; undefined for keys that do not expire. */
  readonly expiresMs: number | undefined;
  /** IAM policies as JSON, which replace roles. Absent for Keystone users. */
  readonly policies?: readonly string[];
  /** What explanations call each of `policies`. */
  readonly policyNames?: readonly string[];
  /** For a Keystone user's service account: that user, whose permissions it cannot exceed. */
  readonly parent?: Identity;
  /** What the credentials and each of `policies` rest on, for keys that this caller creates. */
  readonly grounds?: { readonly ofCredentials: Grounds; readonly ofPolicies: readonly Grounds[] };
  /**
   * The suffix of an IAM user's or role's name, because another entity has that name in this
   * region.
   */
  readonly nameSuffix?: string;
  /** The session policy as JSON, which limits all other permissions. */
  readonly sessionPolicy?: string;
  /** For an assumed role: the ARNs of the role and of the session. */
  readonly roleArn?: string;
  readonly sessionArn?: string;
  /** For a web identity: the claims of its token, which policies read as `jwt:NAME`. */
  readonly claims?: Readonly<Record<string, readonly string[]>>;
}

export type OwnerQuery = { readonly id: string };

export interface Owner {
  readonly id: string;
  readonly displayName: string;
  /** Absent if there is only one domain. */
  readonly domainId?: string;
}

/** The input of access rules: the method, and the path without its query. */
export interface RequestLine {
  readonly method: string;
  readonly path: string;
}

export interface PasswordSession {
  readonly token: string;
  readonly identity: Identity;
}

export interface AccessKey {
  /**
   * The ID of an IAM key. It differs from the ID of an earlier key with the same name and secret.
   */
  readonly id?: string;
  /** When IAM generated the secret. A secret that somebody chose may be older than its key. */
  readonly generatedMs?: number;
  readonly secret: string;
  readonly identity: Identity;
}

/** A client that is registered at an OpenID provider. */
export interface OpenIdClient {
  readonly name: string;
  readonly discoveryUrl: string;
  readonly clientId: string;
}

export interface OpenId {
  /** Fails `denied` unless the provider of one of the clients issued the JWT to that client. */
  verify<Client extends OpenIdClient>(
    token: string,
    clients: readonly Client[],
  ): Promise<{ readonly client: Client; readonly claims: Readonly<Record<string, unknown>> }>;
  /** The clients with which users log in to the dashboard. */
  signOnClients(): Promise<readonly OpenIdClient[]>;
  /** Finds a project by its ID, or by its name in the default domain. */
  findProjectId(project: string): Promise<string | undefined>;
}

export interface NameDirectory {
  /** Searches all domains, enabled or not, and also by the name before a join of regions. */
  find(
    kind: 'user' | 'project' | 'role',
    name: string,
  ): Promise<readonly { readonly id: string; readonly domainId: string }[]>;
  /** Afterwards `find` knows the changes that other API nodes have made. */
  catchUp(): Promise<void>;
}

export interface Authenticator {
  /** If absent, the names in policies and ACLs are not bound. */
  readonly names?: NameDirectory | undefined;
  readonly openId?: OpenId | undefined;
  /** `projectUser` is TempAuth's `project:user`. Undefined if the user or the key is wrong. */
  authenticatePassword(projectUser: string, key: string): Promise<PasswordSession | undefined>;
  /** Without `line`, a token with access rules is invalid. */
  validateToken(token: string, line?: RequestLine): Promise<Identity | undefined>;
  /** Undefined for an unknown access key. A cached key is returned synchronously. */
  s3Secret(accessKey: string): AccessKey | undefined | Promise<AccessKey | undefined>;
  /**
   * Whether a Keystone credential has this access key, even a credential that cannot be used now.
   */
  hasKey?(accessKey: string): Promise<boolean>;
  /** Finds a project by its ID. Absent without a project directory. */
  findOwner?(query: OwnerQuery): Promise<Owner | undefined>;
  /** Whether an enabled user of this name has a role in the project. */
  hasUser?(projectId: string, name: string): Promise<boolean>;
  /**
   * Undefined unless the user is enabled, has a role in the project if one is given, and the
   * credential of `login` still works.
   */
  findUser?(
    userId: string,
    projectId: string | undefined,
    login?: Parent,
  ): Promise<Identity | undefined>;
  /** Whether the project and its ancestors exist and are enabled. IAM keys are valid only then. */
  isProjectOpen(id: string): Promise<boolean>;
  /** False while a revocation may have been missed. Caches must be bypassed then. */
  isCurrent?(): boolean;
  /** Calls `listener` after each revocation. Returns a function that unsubscribes. */
  onRevoked(listener: () => void): () => void;
}

export function accountOf(projectId: string): string {
  return `AUTH_${projectId}`;
}

/** Whether identity may have issued this ID. A reseller can create accounts with any other ID. */
export const isProjectId = (id: string): boolean => /^[0-9a-f]{32}$/.test(id);

/** A member of the project whom no policy can name. */
export function memberOf(projectId: string): Identity {
  return {
    userId: '',
    userName: '',
    projectId,
    projectName: '',
    domainId: '',
    domainName: '',
    roles: ['member'],
    reseller: false,
    expiresMs: undefined,
  };
}

/** The parent of the credentials that this caller creates. */
export const parentOf = ({ login, userId, projectId }: Identity): Parent =>
  login ?? { userId, ...(projectId !== undefined && { projectId }) };
