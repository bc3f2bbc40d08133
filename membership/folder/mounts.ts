/** This machine's mounts. */
import * as fs from 'node:fs';
import { type Mount, mountTablePath, parseMounts } from './mount-table.ts';

export const listMounts = (): Mount[] => parseMounts(fs.readFileSync(mountTablePath, 'utf8'));

export const isMounted = (path: string): boolean =>
  listMounts().some(({ mountPoint }) => mountPoint === path);
