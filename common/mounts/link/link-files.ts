/** The files through which commands and a device's link talk. Only root can write them. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ifThere } from '../../if-there.ts';
import type { ExportAddress } from '../export-address.ts';
import type { LinkStatus } from './link.ts';

export interface DeviceSource extends ExportAddress {
  readonly readOnly: boolean;
  /** With `readOnly`: the device accepts writes, and keeps them in memory. */
  readonly overlay?: boolean | undefined;
  /** The device is only this partition of the volume. */
  readonly partition?: number | undefined;
  /** The kernel's nbd driver replaces FUSE. */
  readonly kernelNbd?: boolean | undefined;
  /** The link's client is not a loop device, and must see the volume's own size. */
  readonly isSizeExact?: boolean | undefined;
  /** A second host may take the volume beside this one, so no write is ever resent. */
  readonly mayMigrate?: boolean | undefined;
  /** Writes wait until the link gets SIGUSR2. */
  readonly holdsWrites?: boolean | undefined;
  /** When the volume is extended, the device grows, and so does its file system on this folder. */
  readonly growsAt?: string | undefined;
}

export class LinkFiles {
  readonly pid: string;
  readonly log: string;
  readonly socket: string;
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
    this.pid = join(folder, 'link.pid');
    this.log = join(folder, 'link.log');
    this.socket = join(folder, 'link');
  }

  get source(): DeviceSource | undefined {
    return this.read('source');
  }

  get status(): LinkStatus | undefined {
    return this.read('status');
  }

  write(name: 'source' | 'status', value: DeviceSource | LinkStatus): void {
    const path = join(this.folder, name);
    fs.writeFileSync(`${path}.new`, JSON.stringify(value), { mode: 0o600 });
    fs.renameSync(`${path}.new`, path);
  }

  private read<T>(name: string): T | undefined {
    return ifThere(() => JSON.parse(fs.readFileSync(join(this.folder, name), 'utf8')) as T);
  }
}
