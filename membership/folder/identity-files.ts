/** Where the data plane's copy of identity and its key are stored. */
import type { DataFolder } from './data-folder.ts';

/** The control plane writes these files, and the data plane reads them. */
export const identityFiles = (folder: DataFolder) => ({
  path: folder.path('state', 'identity.copy'),
  sealingKeyPath: folder.path('secrets', 'sealing.key'),
});
