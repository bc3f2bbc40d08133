/** Settings of the volume service. */

import { declareSettings, type SettingsOf } from '#common';
import { matching } from '#common/setting-parsers';

const quota = (what: string, byDefault: number, max: number) =>
  ({
    type: 'integer',
    default: byDefault,
    min: -1,
    max,
    about: `Default quota: ${what}; -1 is no limit.`,
  }) as const;

export const volumeSettings = declareSettings({
  iscsiByInitiator: {
    type: 'switch',
    default: true,
    about:
      'Whether a connector with a valid iSCSI initiator name gets an iSCSI target. Otherwise it must say `protocol: iscsi`.',
  },
  iscsiExportsPerProject: {
    type: 'integer',
    default: 32,
    min: 0,
    max: 256,
    about:
      'The iSCSI targets that a project can create through the API, as exports or attachments.',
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
    parse: matching(/^\S{1,64}$/, '1 to 64 characters without a space'),
    about: 'Availability zone of all volumes.',
  },
  defaultType: {
    type: 'text',
    default: '__DEFAULT__',
    parse: matching(/^\S{1,255}$/, '1 to 255 characters without a space'),
    about: 'Default volume type. It is created at the first start.',
  },
  backupContainer: {
    type: 'text',
    default: 'volumebackups',
    parse: matching(/^[^/]{1,255}$/, '1 to 255 characters without a slash'),
    about: 'Default container for a project’s volume backups.',
  },
  restorableMs: {
    type: 'integer',
    default: 600_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'How long a volume deleted by `pileus volume delete`, in the dashboard or with `?restorable=true` can be restored; 0 deletes it immediately.',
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
  volumesPerProject: quota('volumes', 10, 1_000_000),
  snapshotsPerProject: quota('snapshots', 10, 1_000_000),
  gigabytesPerProject: quota('GiB of volumes and snapshots together', 1000, 1_000_000_000),
  backupsPerProject: quota('backups', 10, 1_000_000),
  backupGigabytesPerProject: quota('GiB of backups', 1000, 1_000_000_000),
  groupsPerProject: quota('volume groups', 10, 1_000_000),
  mirrorIntervalMs: {
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 86_400_000,
    about: 'Time between two updates of a volume mirror in another region.',
  },
  mirrorVerifyDays: {
    type: 'integer',
    default: 30,
    min: 1,
    max: 3_650,
    about: "Days between two comparisons of a volume's content with its mirror.",
  },
  volumeGigabytesMax: quota('GiB of one volume', -1, 1_000_000_000),
});

export type VolumeSettings = SettingsOf<typeof volumeSettings>;
