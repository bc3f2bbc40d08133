/**
 * Domains on this machine, whose disks stay in their volumes. They are transient, so libvirt never
 * starts one by itself. Xen needs no more than this.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil } from '#common';
import type { GuestDisk, GuestPower, GuestSpec } from '../driver.ts';
import { files } from '../qemu/arguments.ts';
import { readConsole, trimConsole } from '../qemu/console-log.ts';
import { discardMemory } from '../qemu/memory-stream.ts';
import {
  type DomainPaths,
  type DomainType,
  diskElement,
  letters,
  localDomain,
  toXml,
} from './domain-xml.ts';
import { Libvirt, type LibvirtOptions } from './libvirt.ts';
import { addressAfterBootDisk } from './pci-address.ts';

export interface LocalOptions extends LibvirtOptions {
  readonly consoleBytesMax: number;
}

const unplugMs = 30_000;

export class LocalLibvirt<Options extends LocalOptions = LocalOptions> extends Libvirt<Options> {
  protected async domainType(): Promise<DomainType> {
    return 'xen';
  }

  /** A transient domain is listed as shut off only during a reboot. */
  protected powerOf(state: string | undefined): GuestPower {
    if (state === undefined) return 'off';
    return state === 'paused' ? 'paused' : 'running';
  }

  protected async boot(spec: GuestSpec): Promise<void> {
    await discardMemory(this.path(spec.id, files.memory));
    const paths = await this.prepare(spec);
    await this.virsh(
      'create',
      this.writeXml(spec.id, localDomain(await this.domainType(), spec, paths)),
    );
  }

  protected async prepare({ id, disks }: GuestSpec): Promise<DomainPaths> {
    await this.release(id);
    fs.mkdirSync(this.runFolder(id));
    fs.chmodSync(this.runFolder(id), 0o711);
    fs.writeFileSync(join(this.runFolder(id), 'uri'), this.options.uri);
    for (const disk of disks) await this.disksOf(id).open(disk);
    return this.pathsOf(id);
  }

  protected async maintain(id: string, _power: GuestPower): Promise<void> {
    trimConsole(this.pathsOf(id).consoleLog, this.options.consoleBytesMax);
    const disks = this.disksOf(id);
    for (const diskId of disks.ids()) {
      if (disks.isOpen(diskId) || !(await this.hasDevice(id, diskId))) continue;
      this.options.log.error({ server: id }, 'powering off a guest whose NBD client has died');
      await this.virsh('destroy', id);
      return;
    }
  }

  override async pause(id: string): Promise<void> {
    if ((await this.requireOn(id)) === 'running') await this.virsh('suspend', id);
  }

  override async resume(id: string): Promise<void> {
    if ((await this.requireOn(id)) === 'paused') await this.virsh('resume', id);
  }

  override plugDisk(id: string, disk: GuestDisk): Promise<void> {
    return this.plug(id, disk.id, async (domain) => {
      const disks = this.disksOf(id);
      const letter = letters.find((one) => !domain.includes(`vd${one}'`));
      const address = addressAfterBootDisk(domain);
      await disks.open(disk);
      const location = { letter, path: disks.linkOf(disk.id) };
      return { disk: { ...diskElement(await this.domainType(), disk, location), address } };
    });
  }

  override async unplugDisk(id: string, diskId: string, signal: AbortSignal): Promise<void> {
    const disks = this.disksOf(id);
    await this.unplug({ id, deviceId: diskId, signal }, () =>
      this.virsh('detach-disk', id, disks.linkOf(diskId)),
    );
    await this.locks.within(id, () => disks.close(diskId));
  }

  /** NBD reports the size only to a new client, so the guest sees it at its next start. */
  override async resizeDisk(): Promise<void> {}

  override async consoleLog(id: string, bytesMax: number): Promise<Buffer> {
    return readConsole(this.pathsOf(id).consoleLog, bytesMax);
  }

  /** The XML of a disk or port contains its ID. */
  private async hasDevice(id: string, deviceId: string): Promise<boolean> {
    return (await this.power(id)) !== 'off' && (await this.virsh('dumpxml', id)).includes(deviceId);
  }

  protected plug(
    id: string,
    deviceId: string,
    element: (domain: string) => Promise<object>,
  ): Promise<void> {
    return this.locks.within(id, async () => {
      if ((await this.power(id)) === 'off') return;
      const domain = await this.virsh('dumpxml', id);
      if (!domain.includes(deviceId))
        await this.virsh('attach-device', id, this.writeXml(id, toXml(await element(domain))));
    });
  }

  protected async unplug(
    { id, deviceId, signal }: { id: string; deviceId: string; signal: AbortSignal },
    detach: () => Promise<unknown>,
  ): Promise<void> {
    const { clock } = this.options;
    if (!(await this.hasDevice(id, deviceId))) return;
    await detach();
    const polling = { clock, everyMs: 500, limitMs: unplugMs, signal };
    if (await pollUntil(polling, async () => !(await this.hasDevice(id, deviceId)))) return;
    throw new Failure(
      'busy',
      'device-held',
      'The guest did not release the device. Stop using it in the guest, or stop the server, and retry',
    );
  }

  protected pathsOf(id: string): DomainPaths {
    return {
      disk: (diskId) => this.disksOf(id).linkOf(diskId),
      consoleLog: this.path(id, files.console),
      configDrive: join(this.runFolder(id), files.configDrive),
      serial: join(this.runFolder(id), 'serial'),
      screen: join(this.runFolder(id), files.screen),
    };
  }
}
