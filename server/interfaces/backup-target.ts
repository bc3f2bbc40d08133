/** The files of a cloud's backups in an S3 store. */

import { type S3Store, s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { storeAsOf } from '#block-gateway/backup-stores/s3-versions';
import type { RetryTiming } from '#common/http/store-client';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { BackupTarget } from '#replicator/backup/repository/file-store';

export const targetOpener =
  (timing: RetryTiming, outgoing?: OutgoingGate) =>
  ({ bucket, prefix, asOfMs, ...target }: BackupTarget, signal?: AbortSignal): S3Store => {
    const store = s3Backups(
      { target, bucket, root: prefix && `${prefix}/`, signal, outgoing },
      timing,
    );
    return asOfMs === undefined ? store : storeAsOf(store, asOfMs);
  };
