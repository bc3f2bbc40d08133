/** The foreign stores of S3 replication. `replication-targets.yaml` is reread when it changes. */
import { cachedFile } from '#common/documents/cached-file';
import type { S3Request, S3Response } from '#common/http/s3-client';
import type { BackupTargets } from '#common/http/s3-targets';

export interface ReplicationTargets {
  /** Undefined unless the account may use this bucket of this target. */
  find(
    account: string,
    destination: { readonly target: string; readonly bucket: string },
  ): Promise<((request: S3Request) => Promise<S3Response>) | undefined>;
}

const responseLimit = {
  bytesMax: 10 * 2 ** 20,
  tooLarge: () => new Error('the response is too large'),
};

export function replicationTargets(path: string): ReplicationTargets {
  let readTargets: (() => BackupTargets) | undefined;
  return {
    find: async (account, { target: name, bucket }) => {
      const { allowsBucket, readReplicationTargets } = await import('#common/http/s3-targets');
      const { sendS3 } = await import('#common/http/s3-client');
      readTargets ??= cachedFile(path, readReplicationTargets);
      const targets = readTargets();
      const target = Object.hasOwn(targets, name) ? targets[name] : undefined;
      if (target === undefined || !allowsBucket({ target, bucket }, account.replace(/^AUTH_/, '')))
        return undefined;
      return (request) => sendS3(target, request, responseLimit);
    },
  };
}
