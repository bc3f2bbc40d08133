/** The files of the data folder that are equal on all members. */
import { keyFilePattern } from '../keys/key-files.ts';

/**
 * These files are written once: a member whose copy differs or is missing gets the cluster's copy.
 */
export const sharedKeys: readonly RegExp[] = [
  /^secrets\/(salt|authority\.key|sealing\.key|volume-attachments|acme-account\.key)$/,
  /^secrets\/(volume-key|shared)-[\w.-]+$/,
  keyFilePattern,
];

export const migrationSourceFile = 'secrets/migration-source.json';

/** A change on any member replaces the others' copies. */
export const sharedDocuments: readonly RegExp[] = [
  /^(settings|policy|single-sign-on|backup-targets|replication-targets|import-sources)\.yaml$/,
  /^secrets\/(admin\.json|authority\.pem|metrics-token|acme\.pem|acme\.key|acme-directory)$/,
  /^secrets\/(s3-session-key|migration-source\.json)$/,
  /^secrets\/certificate-[0-9a-f]{16}\.pem$/,
  /^(restored-copy\.json|expiry-hold)$/,
  /^monitors\/[\w.-]+$/,
];
