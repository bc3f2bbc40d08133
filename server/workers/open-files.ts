/** How many blob files each store may keep open within the process's limit on descriptors. */
import { existsSync, readFileSync } from 'node:fs';

export const openBlobFilesMin = 32;
/** An open blob file has up to five descriptors, and connections need the rest. */
const descriptorsPerFile = 8;
const limitsPath = '/proc/self/limits';
const usualLimit = 4096;

/** Node.js raises the soft limit to the hard one when it starts. */
export function descriptorLimit(): number {
  const limits = existsSync(limitsPath) ? readFileSync(limitsPath, 'utf8') : '';
  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? usualLimit);
}

/** One for each worker. */
export class OpenFileShares {
  private readonly files: number;
  private readonly stores = new Set<string>();

  constructor(descriptors: number) {
    this.files = descriptors / descriptorsPerFile;
  }

  /** Returns the store's share, which falls when devices are added. */
  join(folder: string): () => number {
    this.stores.add(folder);
    return () => Math.max(openBlobFilesMin, Math.floor(this.files / this.stores.size));
  }
}
