/** The volume service's migrations in order. */

import type { ModuleMigrations } from '#core/state';
import { createVolumeTables } from './0001-volume.ts';
import { addBackupKeys } from './0002-backup-keys.ts';
import { addBackupVolumes } from './0003-backup-volumes.ts';
import { addStatusOverrides } from './0004-said-statuses.ts';
import { addBackupProjects } from './0005-backup-places.ts';
import { createMirrors } from './0006-mirrors.ts';
import { addMirrorChecks } from './0007-mirror-checks.ts';
import { addExports } from './0008-exports.ts';
import { createTypePeers } from './0009-type-peers.ts';
import { recheckMirrors } from './0010-recheck-mirrors.ts';
import { createSchedules } from './0011-schedules.ts';
import { addExportCreators } from './0012-export-creators.ts';
import { addCredentialRecords } from './0013-credential-records.ts';
import { addShares } from './0014-shares.ts';

export const volumeMigrations: ModuleMigrations = {
  room: 'volume',
  steps: [
    { number: 1, name: 'volume', apply: createVolumeTables },
    { number: 2, name: 'backup-keys', apply: addBackupKeys },
    { number: 3, name: 'backup-volumes', apply: addBackupVolumes },
    { number: 4, name: 'said-statuses', apply: addStatusOverrides },
    { number: 5, name: 'backup-places', apply: addBackupProjects },
    { number: 6, name: 'mirrors', apply: createMirrors },
    { number: 7, name: 'mirror-checks', apply: addMirrorChecks },
    { number: 8, name: 'exports', apply: addExports },
    { number: 9, name: 'type-peers', apply: createTypePeers },
    { number: 10, name: 'recheck-mirrors', apply: recheckMirrors },
    { number: 11, name: 'schedules', apply: createSchedules },
    { number: 12, name: 'export-creators', apply: addExportCreators },
    { number: 13, name: 'credential-records', apply: addCredentialRecords },
    { number: 14, name: 'shares', apply: addShares },
  ],
};
