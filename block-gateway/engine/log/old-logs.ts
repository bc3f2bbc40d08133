/**
 * The write-log files that releases up to 0.7 kept for volumes with durability `local`. A file is
 * read when the volume that its first batch names is opened, and is then removed.
 */
import { type Disk, isFailure, joinPath, type Logger } from '#common';
import { pageBytes } from '../units.ts';
import { type LogLabel, peekLabel } from './log-format.ts';

export interface GatewayFolder {
  readonly disk: Disk;
  readonly folder: string;
  readonly log: Logger;
}

export interface OldLog {
  readonly path: string;
  readonly label: LogLabel;
}

const namePattern = /^log-\d{5}$/;

export class OldLogs {
  private readonly options: GatewayFolder;
  private readonly logs = new Set<OldLog>();

  /** Without `open` there are no old logs, as in a worker, which never recovers. */
  constructor(options: GatewayFolder) {
    this.options = options;
  }

  /** The folder must exist. Files without a batch are removed. */
  static async open(options: GatewayFolder): Promise<OldLogs> {
    const found = new OldLogs(options);
    for (const { name } of await options.disk.list(options.folder)) {
      if (!namePattern.test(name)) continue;
      const path = joinPath(options.folder, name);
      const label = peekLabel(await found.read({ path }, pageBytes));
      if (label === undefined) await found.removeFile(path);
      else found.logs.add({ path, label });
    }
    return found;
  }

  /** The files that await this volume's recovery. */
  claimsOf(volumeHex: string): OldLog[] {
    return [...this.logs].filter(({ label }) => label.volume === volumeHex);
  }

  /** The volumes that have files awaiting recovery. */
  claimants(): ReadonlySet<string> {
    return new Set([...this.logs].map(({ label }) => label.volume));
  }

  async read({ path }: Pick<OldLog, 'path'>, bytesMax = Number.POSITIVE_INFINITY): Promise<Buffer> {
    const file = await this.options.disk.open(path, 'read');
    try {
      const bytes = Buffer.alloc(Math.min(await file.size(), bytesMax));
      return bytes.subarray(0, await file.read(bytes, 0));
    } finally {
      await file.close();
    }
  }

  async remove(logs: readonly OldLog[]): Promise<void> {
    for (const log of logs) if (this.logs.delete(log)) await this.removeFile(log.path);
  }

  private async removeFile(path: string): Promise<void> {
    try {
      await this.options.disk.remove(path);
    } catch (error) {
      if (!isFailure(error)) throw error;
      // The next start finds that no recovery needs the file, and tries again.
      this.options.log.warn({ err: error, path }, 'could not remove an obsolete write-log file');
    }
  }
}
