/** What a MinIO has besides its objects, whether it runs or is read from its folder. */

export const bucketDocumentNames = [
  ...(['versioning', 'object-lock', 'encryption', 'policy', 'lifecycle', 'tagging'] as const),
  ...(['notification', 'replication', 'quota'] as const),
] as const;

/** In the form of S3's subresources. The quota is that of the admin API. */
export type BucketDocuments = Partial<Record<(typeof bucketDocumentNames)[number], string>>;

export interface MinioUser {
  readonly secretKey: string;
  readonly isEnabled: boolean;
  readonly policies: readonly string[];
}

export interface MinioGroup {
  readonly members: readonly string[];
  readonly isEnabled: boolean;
  readonly policies: readonly string[];
}

export interface MinioServiceAccount {
  readonly parent: string;
  readonly secretKey: string;
  readonly isEnabled: boolean;
  readonly name: string;
  readonly description: string;
  readonly expiration: string;
  /**
   * Empty if the service account has its parent's rights. It has no rights if the policy has no
   * statement.
   */
  readonly policy: string;
}

export interface IamExport {
  readonly policies: ReadonlyMap<string, string>;
  readonly users: ReadonlyMap<string, MinioUser>;
  readonly groups: ReadonlyMap<string, MinioGroup>;
  readonly serviceAccounts: ReadonlyMap<string, MinioServiceAccount>;
  /** Users and groups of LDAP that have policies. */
  readonly external: readonly string[];
  /** `api root_access=off`, with which MinIO refuses its root user and root's service accounts. */
  readonly isRootOff?: boolean;
}

export interface BucketCount {
  keys: number;
  versions: number;
}

/** What the source has, by a count that depends on no listing of an import. */
export interface Census {
  /** A server omits the buckets that it has not counted yet. */
  readonly buckets: ReadonlyMap<string, BucketCount>;
  /** The counts of versions are 0 for a bucket that never had versioning. */
  readonly omitsUnversioned?: boolean;
  /** The entries of a folder that belong neither to an object nor to MinIO. */
  readonly others?: { readonly count: number; readonly examples: string[] };
}

export const builtInPolicies = [
  'readonly',
  'readwrite',
  'writeonly',
  'diagnostics',
  'consoleAdmin',
];
/** The key with which the sites of MinIO's site replication call each other. */
export const replicatorKey = 'site-replicator-0';

/** MinIO lists every folder of its drive, but serves only those with such a name. */
export const isServedBucket = (name: string): boolean =>
  /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name) && !/\.[.-]|-\.|^(\d+\.){3}\d+$/.test(name);

export interface MinioConfiguration {
  census(buckets: readonly string[], signal?: AbortSignal): Promise<Census>;
  buckets(): Promise<readonly string[]>;
  documents(bucket: string): Promise<BucketDocuments>;
  /** Undefined for a release that cannot export its IAM. */
  iam(): Promise<IamExport | undefined>;
}

type Json = Readonly<Record<string, unknown>>;

export const jsonObject = (value: unknown): Json =>
  typeof value === 'object' && !Array.isArray(value) ? { ...value } : {};

/** Text that is not JSON has no properties. */
export function parseJson(text: string): Json {
  try {
    return jsonObject(JSON.parse(text));
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : '');
const isEnabled = ({ status }: Json): boolean => status !== 'off' && status !== 'disabled';

/** `files` are those of `mc admin cluster iam export`, without their extension. */
export function parseIamExport(files: Json): IamExport {
  const each = <T>(file: string, parse: (json: Json, name: string) => T) =>
    new Map(
      Object.entries(jsonObject(files[file])).map(([name, json]) => [
        name,
        parse(jsonObject(json), name),
      ]),
    );
  const mappings = (file: string) =>
    each(file, ({ policy }) =>
      textOf(policy)
        .split(',')
        .flatMap((name) => name.trim() || []),
    );
  const [ofUsers, ofGroups] = [mappings('user_mappings'), mappings('group_mappings')];
  const groups = each('groups', (json, name) => ({
    members: [json.members ?? []].flat().map(textOf),
    isEnabled: isEnabled(json),
    policies: ofGroups.get(name) ?? [],
  }));
  const external = [...mappings('stsuser_mappings'), ...ofGroups].filter(
    ([name, policies]) => policies.length > 0 && name.includes('=') && !groups.has(name),
  );
  return {
    policies: each('policies', (json) => canonicalJson(json)),
    users: each('users', (json, name) => ({
      secretKey: textOf(json.secretKey),
      isEnabled: isEnabled(json),
      policies: ofUsers.get(name) ?? [],
    })),
    groups,
    serviceAccounts: each('svcaccts', (json) => ({
      parent: textOf(json.parent),
      secretKey: textOf(json.secretKey),
      isEnabled: isEnabled(json),
      name: textOf(json.name),
      description: textOf(json.description),
      expiration: textOf(json.expiration),
      policy: ownPolicyOf(json),
    })),
    external: external.map(([name]) => name),
  };
}

/**
 * Older consoles sent `null` for no policy. MinIO treats `null` as no policy, but not an empty
 * list.
 */
function ownPolicyOf({ claims }: Json): string {
  const text = Buffer.from(textOf(jsonObject(claims).sessionPolicy), 'base64').toString();
  const isUnset = /^(null|\{(,?"(Version|ID|Statement)":(""|null))*\})$/.test(
    text.replace(/\s/g, ''),
  );
  return isUnset ? '' : text;
}

/** MinIO writes the actions and resources of a statement in a new order each time. */
const canonicalJson = (json: unknown): string =>
  JSON.stringify(json, (_, value: unknown) =>
    Array.isArray(value) && value.every((one) => typeof one === 'string')
      ? value.toSorted()
      : value,
  );
