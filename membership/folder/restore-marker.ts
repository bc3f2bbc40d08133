/** The files that `pileus backup restore` leaves for the next start. */
import type { DataFolder } from './data-folder.ts';

/** The settings of buckets and IAM. It is deleted once the devices are known to have them. */
export const storedSettingsFile = 'state/stored-settings';

/** Backups do not include this marker. */
export const restoreMarkerPath = (folder: DataFolder): string => folder.path('state', 'restored');

/** Left by a restore onto empty disks, until the database has forgotten the lost machines. */
export const newSiteMarkerPath = (folder: DataFolder): string => folder.path('state', 'new-site');

/** Exists until every volume of the backup has been tried. */
export const restoringFile = 'state/restoring';

/**
 * Exists until the cloud replaces its original (`restored-copy.ts`). Backups do not include this
 * file.
 */
export const restoredCopyFile = 'restored-copy.json';

/**
 * Until the review is finished, restored objects do not expire. Backups do not include this file.
 */
export const expiryHoldFile = 'expiry-hold';
