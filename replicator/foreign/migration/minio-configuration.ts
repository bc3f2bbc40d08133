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
  /** Empty if it has its parent's rights. */
  readonly policy: string;
}

export interface IamExport {
  readonly policies: ReadonlyMap<string, string>;
  readonly users: ReadonlyMap<string, MinioUser>;
  readonly groups: ReadonlyMap<string, MinioGroup>;
  readonly serviceAccounts: ReadonlyMap<string, MinioServiceAccount>;
  /** Users and groups of LDAP that have policies. */
  readonly external: readonly string[];
}

export interface BucketCount {
  keys: number;
  versions: number;
}

/** What the source has, by a count that depends on no listing of an import. */
export interface Census {
  /** A server omits the buckets that it has not counted yet. */
  readonly buckets: ReadonlyMap<string, BucketCount>;
  /** The entries of a folder that belong neither to an object nor to MinIO. */
  readonly others?: { readonly count: number; readonly examples: string[] };
}

export interface MinioConfiguration {
  census(buckets: readonly string[], signal?: AbortSignal): Promise<Census>;
  buckets(): Promise<readonly string[]>;
  documents(bucket: string): Promise<BucketDocuments>;
  /** Undefined for a release that cannot export it. */
  iam(): Promise<IamExport | undefined>;
}

type Json = Readonly<Record<string, unknown>>;

export const jsonObject = (value: unknown): Json =>
  typeof value === 'object' && !Array.isArray(value) ? { ...value } : {};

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
      policy: Buffer.from(textOf(jsonObject(json.claims).sessionPolicy), 'base64').toString(),
    })),
    external: external.map(([name]) => name),
  };
}

/** MinIO writes the actions and resources of a statement in a new order each time. */
const canonicalJson = (json: unknown): string =>
  JSON.stringify(json, (_, value: unknown) =>
    Array.isArray(value) && value.every((one) => typeof one === 'string')
      ? value.toSorted()
      : value,
  );
