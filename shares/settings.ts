/** Settings of shared folders. */
import { declareSettings, type SettingsOf } from '#common';

export const shareSettings = declareSettings({
  smbPort: {
    type: 'integer',
    default: 445,
    min: 1,
    max: 65_535,
    about: 'The SMB port of shares. Windows expects 445.',
  },
  nfsPort: {
    type: 'integer',
    default: 2049,
    min: 1,
    max: 65_400,
    about: 'The first of the 100 NFS ports, of which each share has one.',
  },
});

export type ShareSettings = SettingsOf<typeof shareSettings>;
