/** The tables that joined regions share, and their wire format (docs/formats/region-link.md). */
import { deflateSync, inflateSync } from 'node:zlib';
import { purposeOf as consumerPurpose } from '../resources/credentials/oauth1-consumers.ts';
import { purposeOf as configPurpose } from '../resources/projects/domain-config-rows.ts';
import { purposeOf as credentialPurpose } from '../rules/s3-keys.ts';
import type { DomainConfigRow, IdentityTables } from '../tables.ts';
import { purposeOf as keyPurpose } from '../tokens/keyring.ts';
import type { Version } from './history.ts';

export type Row = Readonly<Record<string, string | number | null>>;

type KindOf<Table> = Table extends `identity_${infer Name}` ? Name : never;
export type Kind = Exclude<
  KindOf<keyof IdentityTables>,
  'change' | 'epoch' | 'journal' | 'former_name' | 'version' | 'branch'
>;

/** A decrypted row, or null if it was deleted. `key` is the primary key as a JSON array. */
export interface RowChange {
  readonly kind: Kind;
  readonly key: string;
  readonly row: Row | null;
  readonly version?: Version;
}

interface ReplicatedTable {
  readonly key: readonly string[];
  /** A text column of a unique constraint. */
  readonly unique?: string;
  /** Columns that refer to the same table. */
  readonly parents?: readonly string[];
  /** Encrypted with each region's own key; stored as plain text if there is no purpose. */
  readonly sealed?: { readonly column: string; purpose(row: Row): string | undefined };
  /** Changes are validated against the whole table, so any two concurrent changes conflict. */
  readonly isValidatedWhole?: true;
}

const key = ['id'];
const named = { key, unique: 'name' };

/** In foreign key order. The type forces every new table of identity to be listed. */
export const replicatedTables: Readonly<Record<Kind, ReplicatedTable>> = {
  project: { ...named, parents: ['domain_id', 'parent_id'] },
  user: named,
  password: { key },
  user_cutoff: { key: ['user_id'] },
  directory_user: { key: ['user_id'] },
  group: named,
  membership: { key: ['user_id', 'group_id'] },
  role: named,
  implied_role: { key: ['prior_role_id', 'implied_role_id'], isValidatedWhole: true },
  assignment: {
    key: ['actor_id', 'actor_type', 'target_type', 'target_id', 'role_id', 'inherited'],
  },
  region: { key, parents: ['parent_region_id'], isValidatedWhole: true },
  service: { key },
  endpoint: { key },
  credential: {
    key,
    unique: 'access_hash',
    sealed: { column: 'sealed_blob', purpose: (row) => credentialPurpose(String(row.id)) },
  },
  application_credential: named,
  access_rule: { key, unique: 'path' },
  trust: { key, parents: ['redelegated_trust_id'] },
  token_key: {
    key: ['kid'],
    sealed: { column: 'sealed_private_key', purpose: (row) => keyPurpose(String(row.kid)) },
  },
  revocation: { key },
  registered_limit: { key, unique: 'resource_name' },
  limit: { key, isValidatedWhole: true },
  policy: { key },
  policy_association: { key: ['endpoint_id', 'service_id', 'region_id'] },
  endpoint_group: { key },
  project_endpoint: { key: ['endpoint_id', 'project_id'] },
  project_endpoint_group: { key: ['endpoint_group_id', 'project_id'] },
  domain_config: {
    key: ['domain_id', 'group_name', 'option_name'],
    sealed: {
      column: 'value',
      purpose: (row) => (row.sensitive === 1 ? configPurpose(row as DomainConfigRow) : undefined),
    },
  },
  consumer: {
    key,
    sealed: { column: 'sealed_secret', purpose: (row) => consumerPurpose(String(row.id)) },
  },
  provider: { key, isValidatedWhole: true },
  provider_alias: { key: ['idp_id', 'kind', 'name'] },
  mapping: { key },
  protocol: { key: ['idp_id', 'id'] },
  service_provider: { key },
  federated_user: { key: ['unique_id', 'idp_id', 'protocol_id'] },
  expiring_membership: { key: ['user_id', 'group_id', 'idp_id'] },
};

export const kinds = Object.keys(replicatedTables) as Kind[];

export const changeOf = (kind: Kind, row: Row): RowChange => ({
  kind,
  key: JSON.stringify(replicatedTables[kind].key.map((column) => row[column])),
  row,
});

export const addressOf = ({ kind, key }: Omit<RowChange, 'row'>): string => `${kind} ${key}`;

export const rowsByAddress = (changes: readonly RowChange[]): Map<string, Row | null> =>
  new Map(changes.map((change) => [addressOf(change), change.row]));

export const isSameRow = (one: Row | null = null, other: Row | null = null): boolean =>
  one === null || other === null
    ? one === other
    : Object.keys(one).every((column) => one[column] === other[column]);

/** The changes that turn `present` into `desired`. A desired row may leave its version open. */
export function difference(
  present: readonly RowChange[],
  desired: readonly RowChange[],
): RowChange[] {
  const before = new Map(present.map((change) => [addressOf(change), change]));
  const after = new Set(desired.map(addressOf));
  const isPresent = ({ row, version }: RowChange, other: RowChange | undefined) =>
    isSameRow(row, other?.row) &&
    (version === undefined || JSON.stringify(version) === JSON.stringify(other?.version));
  return [
    ...desired.filter((change) => !isPresent(change, before.get(addressOf(change)))),
    ...present
      .filter((change) => !after.has(addressOf(change)))
      .map(({ kind, key }) => ({ kind, key, row: null })),
  ];
}

const decodedBytesMax = 256 * 1024 * 1024;

export const encodeChanges = (changes: readonly RowChange[]): Buffer =>
  deflateSync(JSON.stringify(changes), { level: 3 });

export const decodeChanges = (bytes: Buffer): RowChange[] =>
  JSON.parse(inflateSync(bytes, { maxOutputLength: decodedBytesMax }).toString());
