/** The block storage service (Cinder v3). */
export type { VolumeKeys } from '#core/api';
export type { VolumeCaller } from './caller.ts';
export type {
  BackupStores,
  Projects,
  VolumeEngine,
  VolumeImages,
  VolumeObjects,
} from './engine.ts';
export { protocolFor } from './exports/export-rows.ts';
export type { ExportConnection, VolumeExport } from './exports/export-views.ts';
export { type HolderView, holdingView } from './exports/holders.ts';
export type { ExportListeners } from './exports/listeners.ts';
export { keptBytesOf } from './kept-data.ts';
export { volumeMigrations } from './migrations/index.ts';
export type { MirrorLink, MirrorPeer, VolumeMirrors } from './mirrors/mirror-link.ts';
export { mirrorRecord } from './mirrors/mirror-record.ts';
export type { ClearExport } from './operator/addresses.ts';
export type { OperatorVolumes } from './operator/for-operator.ts';
export type {
  DeletedVolume,
  OperatorAttachment,
  OperatorSnapshot,
  OperatorVolume,
} from './operator/lookups.ts';
export { type BackupCatalog, cataloguedBackup } from './recovery/backup-catalog.ts';
export type { VolumeRecovery } from './recovery/volume-recovery.ts';
export { parseSchedule, planPruning } from './schedules/schedule.ts';
export type { ScheduleView } from './schedules/schedule-rows.ts';
export { volumeSettings } from './settings.ts';
export type { ShareAccess } from './shares/publisher.ts';
export type { ShareView } from './shares/share-views.ts';
export { currentVolumeUsage } from './status/usage.ts';
export type { VolumeCredentials } from './volume-credentials.ts';
export { type BlockStorage, createBlockStorage } from './volume-service.ts';
