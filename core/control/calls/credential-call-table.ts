/** The calls of `pileus access`, and of the dashboard's share links. */
import { Type } from 'typebox';
import type { CredentialKind, CredentialState } from '#common/credentials';
import { integer, name, optional, takes, text } from '#wire/operator/call-table';
import { requester } from './storage-call-table.ts';

/** Times are in ISO 8601. */
export interface CredentialView {
  readonly kind: CredentialKind;
  readonly id: string;
  readonly name: string | null;
  /** `name` is null for a deleted user. `via` is the credential that created this one. */
  readonly holder: {
    readonly kind: 'user' | 'iam-user' | 'project';
    readonly id: string;
    readonly name: string | null;
    readonly via?: string;
  };
  readonly project: string;
  readonly project_id: string;
  readonly bucket: string | null;
  readonly object: string | null;
  readonly volume: string | null;
  readonly volume_id: string | null;
  /** `ended`: the credential's holder is deleted. */
  readonly state: CredentialState | 'ended';
  readonly suspended_by: 'holder' | 'administrator' | null;
  readonly created_at: string | null;
  readonly expires_at: string | null;
  readonly last_used_at: string | null;
  /**
   * The IDs of other users who were shown the secret. The credential also stops working when one of
   * them loses access.
   */
  readonly readers: readonly string[];
  /** All members of the project could read the credential's secret. */
  readonly is_known_to_project: boolean;
  /** Set if another joined region stores the credential. */
  readonly region?: string;
}

const id = text(1_024);
const handOver = { name, to: optional(name), ids: optional(Type.Array(id, { maxItems: 1_000 })) };

export const credentialCallTable = {
  /**
   * With `user`, also lists the secrets that the user's projects hold and show to their members.
   */
  'credential-list': takes({
    project: optional(name),
    container: optional(text(256)),
    volume: optional(name),
    user: optional(name),
  }).returns<readonly CredentialView[]>(),
  /**
   * Without `to`, the project becomes the holder. Without `ids`, the call moves no keys or offers.
   */
  'credential-hand-over': takes(handOver).returns<readonly CredentialView[]>(),
  /**
   * The exports, links, temporary URL keys and transfer offers that a user holds in another joined
   * region. All regions share the other kinds.
   */
  'credential-peer-list': takes({ region: name, user: name }).returns<readonly CredentialView[]>(),
  /** `credential-hand-over` in another joined region. */
  'credential-peer-hand-over': takes({ region: name, ...handOver }).returns<
    readonly CredentialView[]
  >(),
  'credential-link-create': takes({
    project: name,
    container: text(256),
    requester,
    object: text(1_024),
    expiresAtMs: integer(0, 9e12),
  }).returns<{ readonly id: string; readonly query: string; readonly expires_at: string }>(),
  /** A `requester` needs the right to end all links of the bucket. */
  'credential-link-end': takes({
    id,
    requester: optional(requester),
  }).returns<CredentialView>(),
};
