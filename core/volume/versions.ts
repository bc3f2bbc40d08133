/** The supported microversions, and the features that each one added. */
import type { Request } from './caller.ts';

export const versionMin = '3.0';
export const versionMax = '3.70';

export const since = {
  imageMetadataFilter: 4,
  groupFilter: 10,
  groupVolume: 13,
  providerId: 21,
  likeFilter: 34,
  snapshotUser: 41,
  backupMetadata: 43,
  countedList: 45,
  sharedTargets: 48,
  backupUser: 56,
  transferHistory: 57,
  groupProject: 58,
  typeId: 63,
  encryptionKey: 64,
  consumesQuota: 65,
  sharedTargetsTristate: 69,
  encryptedTransfer: 70,
} as const;

export function atLeast(request: Request, what: keyof typeof since): boolean {
  return request.version.minor >= since[what];
}
