/** Block volumes: the engine, the volume service and the NBD server. */
export type { NbdAttachment, NbdDevice, NbdExports } from './nbd/exports.ts';
export { createNbdServer, type NbdServer, type NbdServerOptions } from './nbd/server.ts';
export { createNbdTls, type NbdCertificates, type NbdTls } from './nbd/tls.ts';
export type { GatewayPeers } from './routing/dispatcher.ts';
export { type BlockGatewaySettings, blockGatewaySettings } from './settings.ts';
export type { KeyStore } from './volume/ciphers.ts';
export type { ClusterTraits } from './volume/head/durability.ts';
export type { VolumeHead } from './volume/head/head.ts';
export type { ReadOnlyVolume } from './volume/reading/read-only-volume.ts';
export type { AllocationRun } from './volume/segments/allocation.ts';
export type { Volume } from './volume/volume.ts';
export type { VolumeStats } from './volume/volume-stats.ts';
export type {
  BackupProgress,
  BackupRecord,
  BackupRequest,
  BackupStore,
  RestoreRequest,
} from './volumes/backups/backup-types.ts';
export type { HolderCalls } from './volumes/holder/holder-calls.ts';
export { type ImageFile, type ImageFormat, inspectImage } from './volumes/image-file.ts';
export type { IndexEntry, IndexPage } from './volumes/index-rows.ts';
export { type VolumeExportsOptions, volumeExports } from './volumes/nbd-exports.ts';
export { volumeReferrers } from './volumes/references.ts';
export type {
  Attachment,
  AttachmentCredentials,
  AttachRequest,
  SnapshotInfo,
  VolumeEncryption,
  VolumeInfo,
  VolumeQos,
  VolumeService,
  VolumeSource,
  VolumeUsage,
} from './volumes/service.ts';
export type { BlobHolds, StoredBlob, StoredBytes } from './volumes/stored-bytes.ts';
export {
  createVolumes,
  type Volumes,
  VolumesOfGateway,
  type VolumesOptions,
} from './volumes/volumes.ts';

/** Only cluster members need it. */
export const loadRouting = () => import('./routing/index.ts');
export { type MirrorCalls, mirrorCalls } from './volumes/backups/mirror-calls.ts';
