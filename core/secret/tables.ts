/** The key manager's tables. Times are in microseconds. `owner_id` is a secret or container. */

export type SecretRow = {
  readonly id: string;
  readonly project_id: string;
  readonly creator_id: string;
  readonly name: string | null;
  readonly secret_type: string;
  readonly algorithm: string | null;
  readonly bit_length: number | null;
  readonly mode: string | null;
  /** Normalized. Null until there is a payload. */
  readonly content_type: string | null;
  /** Encrypted (`encryption.ts`), as base64. */
  readonly payload: string | null;
  /** The payload's key, encrypted by the cloud's key store. */
  readonly sealed_key: string | null;
  readonly expires_at_us: number | null;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type MetadatumRow = {
  readonly secret_id: string;
  readonly name: string;
  readonly value: string;
};

export type AclRow = {
  readonly owner_id: string;
  readonly operation: string;
  readonly project_access: number;
  readonly users_json: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

/**
 * For a secret, `name`, `kind` and `target` are the service, resource type and resource ID. A
 * container's consumer has only a name and a URL.
 */
export type ConsumerRow = {
  readonly id: string;
  readonly owner_id: string;
  readonly project_id: string;
  readonly name: string;
  readonly kind: string;
  readonly target: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type ContainerRow = {
  readonly id: string;
  readonly project_id: string;
  readonly creator_id: string;
  readonly name: string | null;
  readonly type: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type ContainerMemberRow = {
  readonly container_id: string;
  readonly secret_id: string;
  /** Empty if the consumer has no name. */
  readonly name: string;
};

/** An order's status is derived from its result or its failure. */
export type OrderRow = {
  readonly id: string;
  readonly project_id: string;
  readonly creator_id: string;
  readonly type: string;
  readonly meta_json: string;
  readonly secret_id: string | null;
  readonly container_id: string | null;
  readonly failure: string | null;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type StoreRow = {
  readonly id: string;
  readonly name: string;
  readonly created_at_us: number;
};

export type PreferredStoreRow = {
  readonly project_id: string;
  readonly store_id: string;
};

export type SecretTables = {
  readonly secret: SecretRow;
  readonly secret_metadatum: MetadatumRow;
  readonly secret_acl: AclRow;
  readonly secret_consumer: ConsumerRow;
  readonly secret_container: ContainerRow;
  readonly secret_container_member: ContainerMemberRow;
  readonly secret_order: OrderRow;
  /** Secrets whose copy in the storage has to be updated or deleted (`key-copies.ts`). */
  readonly secret_stale_copy: { readonly id: string; readonly secret_id: string };
  readonly secret_store: StoreRow;
  readonly secret_preferred_store: PreferredStoreRow;
};
