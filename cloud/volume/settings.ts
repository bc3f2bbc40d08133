/** Settings of the volume service. */
import { declareSettings, type SettingsOf } from '#common';

export const volumeSettings = declareSettings({
  iscsiByInitiator: {
    type: 'switch',
    default: true,
    about:
      'Whether a connector with a valid iSCSI initiator name gets an iSCSI target. Otherwise it must say `protocol: iscsi`.',
  },
  pageMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 10_000,
    about: 'Maximum page size of listings.',
  },
  zone: {
    type: 'text',
    default: 'nova',
    pattern: /^\S{1,64}$/,
    example: 'nova',
    about: 'Availability zone of all volumes.',
  },
  defaultType: {
    type: 'text',
    default: '__DEFAULT__',
    pattern: /^\S{1,255}$/,
    example: '__DEFAULT__',
    about: 'Default volume type. It is created at the first start.',
  },
  backupContainer: {
    type: 'text',
    default: 'volumebackups',
    pattern: /^[^/]{1,255}$/,
    example: 'volumebackups',
    about: 'Default container for a project’s volume backups.',
  },
  restorableMs: {
    type: 'integer',
    default: 600_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'How long a volume deleted with `?restorable=true`, as the dashboard does, can be restored; 0 deletes it immediately.',
  },
  retiredQuotaMultiple: {
    type: 'integer',
    default: 5,
    min: 0,
    max: 1_000,
    about:
      'Retired volumes (those that a stack has replaced or removed) do not count against the quota, up to this multiple of it.',
  },
  messageDays: {
    type: 'integer',
    default: 30,
    min: 1,
    max: 3650,
    about: 'How long user messages about failed operations are kept.',
  },
  volumesPerProject: {
    type: 'integer',
    default: 10,
    min: -1,
    max: 1_000_000,
    about: 'Default quota: volumes; -1 is no limit.',
  },
  snapshotsPerProject: {
    type: 'integer',
    default: 10,
    min: -1,
    max: 1_000_000,
    about: 'Default quota: snapshots; -1 is no limit.',
  },
  gigabytesPerProject: {
    type: 'integer',
    default: 1000,
    min: -1,
    max: 1_000_000_000,
    about: 'Default quota: GiB of volumes and snapshots together; -1 is no limit.',
  },
  backupsPerProject: {
    type: 'integer',
    default: 10,
    min: -1,
    max: 1_000_000,
    about: 'Default quota: backups; -1 is no limit.',
  },
  backupGigabytesPerProject: {
    type: 'integer',
    default: 1000,
    min: -1,
    max: 1_000_000_000,
    about: 'Default quota: GiB of backups; -1 is no limit.',
  },
  groupsPerProject: {
    type: 'integer',
    default: 10,
    min: -1,
    max: 1_000_000,
    about: 'Default quota: volume groups; -1 is no limit.',
  },
  mirrorIntervalMs: {
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 86_400_000,
    about: 'Time between two updates of a volume mirror in another region.',
  },
  volumeGigabytesMax: {
    type: 'integer',
    default: -1,
    min: -1,
    max: 1_000_000_000,
    about: 'Default quota: GiB of one volume; -1 is no limit.',
  },
});

export type VolumeSettings = SettingsOf<typeof volumeSettings>;
