/** What each route of Swift declares: its action, and the action that each of its inputs needs. */
import type { Action } from '../../access/action-table.ts';
import type { SwiftRequest } from '../swift-request.ts';

/** An input that is a second operation. An empty value counts too, since it removes a setting. */
export interface Guard {
  readonly actions: readonly Action[];
  /** As in Swift, a caller who is not an owner is not refused, but its header has no effect. */
  readonly isDropped?: true;
  /** An empty value is the same as none. */
  readonly unlessEmpty?: true;
}

/** An action on the objects that an input names. The route's target checks it. */
export interface Secondary {
  readonly actions: readonly Action[];
  readonly on: string;
}

export type Need = 'none' | Guard | Secondary;

/** By lowercase name, which covers its `x-remove-` form. A name that ends with `*` is a prefix. */
export type Inputs = Readonly<Record<string, Need>>;

export interface Declaration {
  readonly level: 'account' | 'container' | 'object';
  readonly methods: readonly string[];
  /** A parameter that selects this route. */
  readonly query?: string;
  readonly action: Action;
  readonly headers: Inputs;
  readonly parameters: Inputs;
  /** What the stored data may lead to. */
  readonly uses?: readonly Secondary[];
  /** Response headers, named like inputs, which only a caller with the action gets. */
  readonly shows?: Readonly<Record<string, Action>>;
}

const plain = (...names: readonly string[]): Inputs =>
  Object.fromEntries(names.map((name) => [name, 'none']));

const ofOwners = (action: Action): Guard => ({ actions: [action], isDropped: true });

const signingKeys = <T>(owner: string, need: T): Record<string, T> => ({
  [`x-${owner}-meta-temp-url-key`]: need,
  [`x-${owner}-meta-temp-url-key-2`]: need,
});

const listing = plain(
  'format',
  'limit',
  'prefix',
  'delimiter',
  'path',
  'marker',
  'end_marker',
  'reverse',
);
const quota: Guard = { actions: ['swift:PutAccountQuota'] };

const accountMetadata: Inputs = {
  'x-account-meta-*': 'none',
  ...signingKeys('account', ofOwners('swift:PutSigningKey')),
  'x-account-meta-quota-bytes*': quota,
  'x-account-meta-quota-count*': quota,
};

const containerSettings: Inputs = {
  ...plain('x-container-meta-*', 'x-container-rfc-compliant-etags'),
  ...signingKeys('container', ofOwners('swift:PutSigningKey')),
  'x-container-sync-key': ofOwners('swift:PutSigningKey'),
  'x-container-sync-to': ofOwners('s3:PutReplicationConfiguration'),
  'x-container-read': ofOwners('s3:PutBucketAcl'),
  'x-container-write': ofOwners('s3:PutBucketAcl'),
  'x-versions-enabled': ofOwners('s3:PutBucketVersioning'),
  'x-versions-location': ofOwners('s3:PutBucketVersioning'),
  'x-history-location': ofOwners('s3:PutBucketVersioning'),
};

const synced: Secondary = {
  actions: ['s3:GetObject'],
  on: 'all objects, if the container gets a sync target',
};

const ofContainer: Readonly<Record<string, Action>> = {
  ...signingKeys<Action>('container', 'swift:GetSigningKey'),
  'x-container-sync-key': 'swift:GetSigningKey',
  'x-container-sync-to': 'swift:GetContainerAcl',
  'x-container-read': 'swift:GetContainerAcl',
  'x-container-write': 'swift:GetContainerAcl',
};

/** The expirer deletes for the caller. */
const expiry: Guard = { actions: ['s3:DeleteObject'], unlessEmpty: true };

const objectMetadata: Inputs = {
  ...plain('content-type', 'content-disposition', 'content-encoding', 'content-language'),
  ...plain('cache-control', 'expires', 'x-robots-tag', 'x-object-meta-*', 'x-object-manifest'),
  'x-delete-at': expiry,
  'x-delete-after': expiry,
};

const reads = ['GET', 'HEAD'];

/** The first match wins. */
export const declarations = {
  GetAccount: {
    ...{ level: 'account', methods: reads, action: 's3:ListAllMyBuckets' },
    headers: plain('accept'),
    parameters: listing,
    shows: {
      ...signingKeys<Action>('account', 'swift:GetSigningKey'),
      'x-account-access-control': 'swift:GetAccountAcl',
      'x-account-quota-*': 'swift:GetAccountAcl',
    },
  },
  PostAccount: {
    ...{ level: 'account', methods: ['POST'], action: 'swift:PutAccountMetadata' },
    headers: {
      ...accountMetadata,
      'x-account-rfc-compliant-etags': 'none',
      'x-account-access-control': { actions: ['swift:PutAccountAcl'] },
      'x-account-quota-*': quota,
      'x-account-sysmeta-read-only': { ...quota, isDropped: true },
    },
    parameters: {},
  },
  PutAccount: {
    ...{ level: 'account', methods: ['PUT'], action: 'swift:CreateAccount' },
    headers: accountMetadata,
    parameters: {},
  },
  DeleteAccount: {
    ...{ level: 'account', methods: ['DELETE'], action: 'swift:DeleteAccount' },
    headers: {},
    parameters: {},
  },

  ListVersions: {
    ...{ level: 'container', methods: ['GET'], query: 'versions', action: 's3:ListBucketVersions' },
    headers: plain('accept'),
    parameters: { ...listing, ...plain('version_marker') },
    shows: ofContainer,
  },
  GetContainer: {
    ...{ level: 'container', methods: reads, action: 's3:ListBucket' },
    headers: plain('accept'),
    parameters: listing,
    shows: ofContainer,
  },
  PutContainer: {
    ...{ level: 'container', methods: ['PUT'], action: 's3:CreateBucket' },
    headers: { ...containerSettings, ...plain('x-storage-policy') },
    parameters: {},
    uses: [{ actions: ['swift:PutContainerMetadata'], on: 'an existing container' }, synced],
  },
  PostContainer: {
    ...{ level: 'container', methods: ['POST'], action: 'swift:PutContainerMetadata' },
    headers: containerSettings,
    parameters: {},
    uses: [synced],
  },
  DeleteContainer: {
    ...{ level: 'container', methods: ['DELETE'], action: 's3:DeleteBucket' },
    headers: {},
    parameters: {},
  },

  GetObject: {
    ...{ level: 'object', methods: reads, action: 's3:GetObject' },
    headers: {
      ...plain('if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since'),
      ...plain('range', 'if-range'),
    },
    parameters: {
      ...plain('symlink', 'multipart-manifest', 'format', 'part-number'),
      'version-id': { actions: ['s3:GetObjectVersion'] },
    },
    uses: [{ actions: ['s3:GetObject'], on: "a symlink's target, and each segment" }],
  },
  PutObject: {
    ...{ level: 'object', methods: ['PUT'], action: 's3:PutObject' },
    headers: {
      ...objectMetadata,
      ...plain('content-length', 'transfer-encoding', 'trailer', 'etag', 'if-none-match', 'accept'),
      ...plain('x-detect-content-type', 'x-static-large-object', 'x-timestamp'),
      ...plain('x-symlink-target', 'x-symlink-target-account'),
      'x-symlink-target-etag': { actions: ['s3:GetObject'], on: 'the target' },
    },
    parameters: {
      heartbeat: 'none',
      'multipart-manifest': { actions: ['s3:GetObject'], on: 'each segment' },
      // This parameter makes that version current, where any reader of the object sees it.
      'version-id': { actions: ['s3:GetObjectVersion', 's3:DeleteObjectVersion'] },
    },
  },
  PostObject: {
    ...{ level: 'object', methods: ['POST'], action: 's3:PutObject' },
    headers: { ...objectMetadata, ...plain('x-symlink-target') },
    parameters: plain('version-id'),
  },
  DeleteObject: {
    ...{ level: 'object', methods: ['DELETE'], action: 's3:DeleteObject' },
    headers: plain('x-if-delete-at', 'x-timestamp'),
    parameters: { 'version-id': { actions: ['s3:DeleteObjectVersion'] } },
  },
} as const satisfies Record<string, Declaration>;

export type RouteName = keyof typeof declarations;

const isRouteName = (name: string): name is RouteName => Object.hasOwn(declarations, name);
export const routeNames: readonly RouteName[] = Object.keys(declarations).filter(isRouteName);

/** Undefined if the path's level has no route of the method. */
export function findRoute({ path, exchange, query }: SwiftRequest): RouteName | undefined {
  const outer = path.container === undefined ? 'account' : 'container';
  const level = path.object === undefined ? outer : 'object';
  return routeNames.find((name) => {
    const route: Declaration = declarations[name];
    if (route.level !== level || !route.methods.includes(exchange.method)) return false;
    return route.query === undefined || query.has(route.query);
  });
}

/** The name by which a header is declared. As in WSGI servers, an underscore equals a hyphen. */
export function declaredName(header: string): string {
  const name = header.startsWith('x-remove-') ? `x-${header.slice('x-remove-'.length)}` : header;
  return name.includes('_') ? name.replaceAll('_', '-') : name;
}
