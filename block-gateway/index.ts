/** Block volumes: the engine, the volume service and the NBD server. */

export type { KeyStore } from './engine/ciphers.ts';
export type { ClusterTraits } from './engine/cluster-traits.ts';
export type { Volume } from './engine/volume.ts';
export { createNbdServer, type NbdServer } from './nbd/server.ts';
export { createNbdTls } from './nbd/tls.ts';
export type { GatewayPeers } from './routing/dispatcher.ts';
export { type BlockGatewaySettings, blockGatewaySettings } from './settings.ts';
export type { VolumeThreadsOptions } from './threads/volume-threads.ts';
export { offerVolumeWorker } from './threads/volume-worker.ts';
export { type BackupCalls, backupCalls } from './volumes/backups/backup-calls.ts';
export type { BackupRecord, BackupStore, RestoreRequest } from './volumes/backups/backup-types.ts';
export type { ReportVolumes } from './volumes/holder/reports.ts';
export type { HolderCalls } from './volumes/holder/router.ts';
export type { IndexEntry, IndexPage } from './volumes/index-rows.ts';
export { indexTable as volumeIndexTable } from './volumes/index-rows.ts';
export { type VolumeExportsOptions, volumeExports } from './volumes/nbd-exports.ts';
export { volumeReferrers } from './volumes/references.ts';
export type {
  Attachment,
  AttachmentCredentials,
  VolumeInfo,
  VolumeService,
} from './volumes/service.ts';
export type { SnapshotInfo } from './volumes/snapshot-types.ts';
export type { BlobHolds, StoredBlob, StoredBytes } from './volumes/stored-bytes.ts';
export type { VolumeCopy } from './volumes/verify/repair-segments.ts';
export { VolumeContents } from './volumes/verify/volume-contents.ts';
export { createVolumes, type Volumes, VolumesOfGateway } from './volumes/volumes.ts';

/** Only cluster members need the routing code. */
export const loadRouting = () => import('./routing/index.ts');
export type { LostWrites } from './engine/engine.ts';
export { volumeTable } from './engine/head/head.ts';
export { type MirrorCalls, mirrorCalls } from './volumes/backups/mirror-calls.ts';
export type { LostLog } from './volumes/lost-logs.ts';
