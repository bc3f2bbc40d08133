/**
 * A guest's volumes as loop devices. Xen cannot use NBD, and libvirt would put an export's secret
 * on QEMU's command line. Domains name them by symbolic links, because a device's number changes
 * while its guest is suspended.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, ifThere } from '#common';
import { NbdFile } from '#common/system/nbd-file';
import { runTool } from '#common/system/tools';
import type { GuestDisk } from '../driver.ts';

const prefix = 'guest-disk-';
const udevRules = '/run/udev/rules.d';
const udevRule = `KERNEL=="loop*", ATTRS{loop/backing_file}=="*/${prefix}*", ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", ENV{UDISKS_IGNORE}="1"\n`;

export class LoopDisks {
  private readonly folder: string;
  private readonly clock: Clock;

  constructor(folder: string, clock: Clock) {
    this.folder = folder;
    this.clock = clock;
  }

  linkOf(id: string): string {
    return join(this.folder, id);
  }

  ids(): string[] {
    const names = ifThere(() => fs.readdirSync(this.folder)) ?? [];
    return names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
  }

  isOpen(id: string): boolean {
    return this.fileOf(id).isOpen;
  }

  async open(disk: GuestDisk): Promise<void> {
    await this.close(disk.id);
    await hideFromUdev();
    const file = this.fileOf(disk.id);
    await file.open(disk);
    const device = await runTool([
      'losetup',
      '--find',
      '--show',
      ...(disk.readOnly ? ['--read-only'] : []),
      file.path,
    ]);
    fs.symlinkSync(device.trim(), this.linkOf(disk.id));
  }

  /** Invariant: the link is removed before its device is freed for another guest. */
  async close(id: string): Promise<void> {
    fs.rmSync(this.linkOf(id), { force: true });
    if (!this.ids().includes(id)) return;
    for (const device of this.fileOf(id).loopDevices())
      await runTool(['losetup', '--detach', device]);
    await this.fileOf(id).close();
  }

  async removeAll(): Promise<void> {
    for (const id of this.ids()) await this.close(id);
    fs.rmSync(this.folder, { recursive: true, force: true });
  }

  fileOf(id: string): NbdFile {
    return new NbdFile(join(this.folder, prefix + id), this.clock);
  }
}

/** udev would otherwise activate the LVM and RAID volumes that it finds on a tenant's disk. */
async function hideFromUdev(): Promise<void> {
  const path = join(udevRules, '10-pileus-guest-disks.rules');
  if (!fs.existsSync('/run/udev/control') || fs.existsSync(path)) return;
  fs.mkdirSync(udevRules, { recursive: true });
  fs.writeFileSync(path, udevRule);
  await runTool(['udevadm', 'control', '--reload']);
}
