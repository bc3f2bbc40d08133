/** The volume service's HTTP API: its routes, policy and error format. */

import { apiService, type MountableService, Policy, type RequestLine, type Route } from '#core/api';
import type { VolumeCaller } from './caller.ts';
import type { VolumeCore } from './core.ts';
import { volumeDialect } from './failures.ts';
import { volumeRules } from './policies.ts';
import { attachmentRoutes } from './resources/attachments.ts';
import { backupRoutes } from './resources/backups/backups.ts';
import { createVolumeRoutes } from './resources/create-volume.ts';
import { discoveryRoutes } from './resources/discovery.ts';
import { exportRoutes } from './resources/exports.ts';
import { consistencyGroupRoutes } from './resources/groups/consistency-groups.ts';
import { consistencySnapshotRoutes } from './resources/groups/consistency-snapshots.ts';
import { groupSnapshotRoutes } from './resources/groups/group-snapshots.ts';
import { groupTypeRoutes } from './resources/groups/group-types.ts';
import { groupRoutes } from './resources/groups/groups.ts';
import { hostRoutes } from './resources/hosts.ts';
import { manageSnapshotRoutes } from './resources/manage/manage-snapshots.ts';
import { manageVolumeRoutes } from './resources/manage/manage-volumes.ts';
import { metadataRoutes } from './resources/metadata.ts';
import { quotaRoutes } from './resources/quota-sets.ts';
import { scheduleRoutes } from './resources/schedules.ts';
import { serviceRoutes } from './resources/services.ts';
import { shareRoutes } from './resources/shares.ts';
import { snapshotActionRoutes } from './resources/snapshot-actions.ts';
import { snapshotRoutes } from './resources/snapshots.ts';
import { statisticsRoutes } from './resources/statistics.ts';
import { transferRoutes } from './resources/transfers.ts';
import { qosRoutes } from './resources/types/qos-specs.ts';
import { typeAccessRoutes } from './resources/types/type-access.ts';
import { typeEncryptionRoutes } from './resources/types/type-encryption.ts';
import { typeSpecRoutes } from './resources/types/type-specs.ts';
import { typeRoutes } from './resources/types/types.ts';
import { undoPointRoutes } from './resources/undo-points.ts';
import { absentRoutes } from './resources/unimplemented.ts';
import { volumeActionRoutes } from './resources/volume-actions.ts';
import { volumeRoutes } from './resources/volumes.ts';
import { versionMax, versionMin } from './versions.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<VolumeCaller | undefined>;

export function volumeApiRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return [
    ...discoveryRoutes(core),
    ...volumeRoutes(core),
    ...createVolumeRoutes(core),
    ...volumeActionRoutes(core),
    ...metadataRoutes(core),
    ...snapshotRoutes(core),
    ...snapshotActionRoutes(core),
    ...attachmentRoutes(core),
    ...exportRoutes(core),
    ...scheduleRoutes(core),
    ...shareRoutes(core),
    ...undoPointRoutes(core),
    ...statisticsRoutes(core),
    ...backupRoutes(core),
    ...transferRoutes(core),
    ...typeRoutes(core),
    ...typeSpecRoutes(core),
    ...typeAccessRoutes(core),
    ...typeEncryptionRoutes(core),
    ...qosRoutes(core),
    ...groupTypeRoutes(core),
    ...groupRoutes(core),
    ...groupSnapshotRoutes(core),
    ...consistencyGroupRoutes(core),
    ...consistencySnapshotRoutes(core),
    ...quotaRoutes(core),
    ...serviceRoutes(core),
    ...hostRoutes(core),
    ...manageVolumeRoutes(core),
    ...manageSnapshotRoutes(core),
    ...absentRoutes(core),
  ];
}

export function volumeService(core: VolumeCore, authenticate: Authenticate): MountableService {
  return apiService<VolumeCaller>({
    name: 'volume',
    dialect: volumeDialect,
    policy: new Policy(volumeRules),
    routes: volumeApiRoutes(core),
    versions: { service: 'volume', min: versionMin, max: versionMax },
    headers: {},
    authenticate,
  });
}
