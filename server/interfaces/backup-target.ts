/** The files of a cloud's backups in an S3 store. */

import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import type { RetryTiming } from '#common/http/store-client';
import type { OutgoingGate } from '#common/outgoing-gate';
import type { OpenStore } from '#replicator/backup/repository/file-store';

export const targetOpener =
  (timing: RetryTiming, outgoing?: OutgoingGate): OpenStore =>
  ({ bucket, prefix, ...target }, signal) =>
    s3Backups({ target, bucket, root: prefix && `${prefix}/`, signal, outgoing }, timing);
