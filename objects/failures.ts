/**
 * The failure codes of the object service, so that the S3 and Swift error tables can cover them
 * all. Codes of the cluster pass through unchanged; see `ClusterFailureCode`.
 */
import { Failure, type FailureKind, type FailureOptions, isFailure } from '#common';

const kinds = {
  'container-missing': 'missing',
  'object-missing': 'missing',
  'upload-missing': 'missing',
  'version-missing': 'missing',
  'version-taken': 'conflict',
  'delete-marker': 'missing',
  'version-locked': 'denied',
  'manifest-not-lockable': 'conflict',
  'quota-exceeded': 'denied',
  'container-internal': 'denied',
  'versioning-needed': 'conflict',
  'versioning-unwanted': 'conflict',
  'replication-refused': 'invalid',
  'container-exists': 'conflict',
  'container-name-taken': 'conflict',
  'container-not-empty': 'conflict',
  'container-deleting': 'conflict',
  'condition-failed': 'conflict',
  'upload-completing': 'conflict',
  'version-contended': 'busy',
  'body-too-short': 'invalid',
  'body-too-long': 'invalid',
  'body-too-large': 'invalid',
  'body-timeout': 'invalid',
  'body-aborted': 'closed',
  'md5-mismatch': 'invalid',
  'name-invalid': 'invalid',
  'metadata-too-large': 'invalid',
  'policy-unavailable': 'conflict',
  'part-number-invalid': 'invalid',
  'part-missing': 'invalid',
  'part-order': 'invalid',
  'part-too-small': 'invalid',
  'too-many-parts': 'invalid',
  'encryption-key-needed': 'invalid',
  'encryption-key-unwanted': 'invalid',
  'encryption-key-wrong': 'denied',
  'encryption-key-missing': 'missing',
  'segment-changed': 'conflict',
  'link-changed': 'conflict',
  'link-too-long': 'conflict',
  'row-malformed': 'corrupt',
  'service-closed': 'closed',
} as const satisfies Record<string, FailureKind>;

export type ObjectFailureCode = keyof typeof kinds;

/** The codes whose messages the APIs show to clients. */
export const explainedCodes: readonly string[] = [
  'manifest-not-lockable',
  'container-internal',
  'versioning-needed',
  'versioning-unwanted',
  'replication-refused',
  'quota-exceeded',
] satisfies ObjectFailureCode[];

/** Codes that pass through from the cluster client and its limits. */
export const clusterFailureCodes = [
  'no-quorum',
  'update-contended',
  'row-too-large',
  'blob-missing',
  'blob-corrupt',
  'fenced',
  'too-many-waiting',
  'device-full',
] as const;
export type ClusterFailureCode = (typeof clusterFailureCodes)[number];

/**
 * True if the row was definitely not written, so its blobs may be deleted. After any other failure,
 * a replica may hold the row and it may still win.
 */
export function isRefusal(error: unknown): boolean {
  if (!isFailure(error)) return false;
  const { code } = error;
  return code === 'row-too-large' || refusals.some((refusal) => refusal === code);
}

/** Codes that are thrown while a row's new value is being decided. */
const refusals: readonly ObjectFailureCode[] = [
  'condition-failed',
  'object-missing',
  'container-missing',
  'container-internal',
  'version-missing',
  'delete-marker',
  'version-locked',
  'manifest-not-lockable',
  'encryption-key-missing',
];

export function objectFailure(
  code: ObjectFailureCode,
  message: string,
  options: Omit<FailureOptions, 'worded'> = {},
): Failure {
  return new Failure(kinds[code], code, message, options);
}
