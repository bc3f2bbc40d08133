/** The image tables. Times are microseconds since 1970, flags 0 or 1, and documents JSON. */

/** The stored state. Transient statuses derive from the transfer, task and staged content. */
export type StoredImageState = 'queued' | 'active' | 'deactivated' | 'killed';

export type ImageRow = {
  id: string;
  owner: string | null;
  name: string | null;
  visibility: string;
  container_format: string | null;
  disk_format: string | null;
  protected: number;
  os_hidden: number;
  min_disk: number;
  min_ram: number;
  state: StoredImageState;
  /** Why the last upload or import failed, or empty. */
  reason: string;
  size: number | null;
  virtual_size: number | null;
  checksum: string | null;
  os_hash_value: string | null;
  content_id: string | null;
  staged_id: string | null;
  created_at_us: number;
  updated_at_us: number;
};

export type PropertyRow = { image_id: string; name: string; value: string };
export type TagRow = { image_id: string; value: string };

export type ImageMemberRow = {
  image_id: string;
  member_id: string;
  status: string;
  created_at_us: number;
  updated_at_us: number;
};

/**
 * Stored image data, in one of three states:
 * - `filling`: an upload is writing it.
 * - `stored`: complete. One that must not be shared has no `sha512`.
 * - `dropping`: unreferenced for good. The object is deleted, and then the row.
 */
export type ContentRow = {
  id: string;
  state: 'filling' | 'stored' | 'dropping';
  size: number | null;
  md5: string | null;
  sha512: string | null;
  format: string | null;
  virtual_size: number | null;
  /** `wanted` while an operation creates the volume. `volume_reason` explains `failed`. */
  volume_state: 'none' | 'wanted' | 'made' | 'failed';
  volume_id: string | null;
  volume_reason: string;
  /** Null if the data is an object, and the JSON `{"kind":"volume"}` if it is the volume. */
  source: string | null;
  /** The data in a volume that is stored beside the file. Null until it is known. */
  unpacked_bytes: number | null;
  created_at_us: number;
};

/** An upload in progress. It lasts as long as its lease is renewed. */
export type TransferRow = {
  image_id: string;
  kind: 'saving' | 'uploading';
  content_id: string;
  holder: string;
  lease_until_us: number;
};

export type TaskRow = {
  id: string;
  type: string;
  status: 'pending' | 'processing' | 'success' | 'failure';
  owner: string | null;
  image_id: string | null;
  user_id: string;
  request_id: string;
  input: string;
  result: string | null;
  message: string;
  created_at_us: number;
  updated_at_us: number;
  expires_at_us: number | null;
};

export type NamespaceRow = {
  id: string;
  namespace: string;
  owner: string;
  visibility: string;
  protected: number;
  display_name: string | null;
  description: string | null;
  created_at_us: number;
  updated_at_us: number;
};

export type MetadefKind = 'object' | 'property' | 'tag' | 'resource_type';

export type MetadefRow = {
  namespace_id: string;
  kind: MetadefKind;
  name: string;
  /** A JSON object with all fields except the name. */
  document: string;
  created_at_us: number;
  updated_at_us: number;
};

export type ImageTables = {
  image_image: ImageRow;
  image_property: PropertyRow;
  image_tag: TagRow;
  image_member: ImageMemberRow;
  image_content: ContentRow;
  image_transfer: TransferRow;
  image_task: TaskRow;
  image_metadef_namespace: NamespaceRow;
  image_metadef_item: MetadefRow;
};
