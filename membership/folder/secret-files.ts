/** The operator's files that hold secrets. */
import { resolve } from 'node:path';
import type { DataFolder } from './data-folder.ts';

export const secretFiles = [
  ...(['backup-targets.yaml', 'import-sources.yaml'] as const),
  ...(['replication-targets.yaml', 'single-sign-on.yaml'] as const),
] as const;

/** In the data folder, unless the setting `cloud.configFolder` names another. */
export const secretFilePath = (
  folder: DataFolder,
  { cloud }: { readonly cloud: { readonly configFolder: string } },
  name: (typeof secretFiles)[number],
): string => resolve(folder.root, cloud.configFolder, name);
