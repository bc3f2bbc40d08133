/** The names of the service's quotas, and their defaults. */
import type { VolumeSettings } from './settings.ts';

export const service = 'volume';

export function quotaDeclarations(settings: VolumeSettings) {
  const limits = {
    volumes: settings.volumesPerProject,
    snapshots: settings.snapshotsPerProject,
    gigabytes: settings.gigabytesPerProject,
    backups: settings.backupsPerProject,
    backup_gigabytes: settings.backupGigabytesPerProject,
    groups: settings.groupsPerProject,
    per_volume_gigabytes: settings.volumeGigabytesMax,
  };
  return Object.entries(limits).map(([name, defaultLimit]) => ({
    resource: resourceOf(name),
    defaultLimit,
  }));
}

export const resourceOf = (name: string): string => `${service}.${name}`;
