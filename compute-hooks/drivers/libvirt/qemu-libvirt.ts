/** QEMU under the machine's libvirtd. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import { Failure, type Net } from '#common';
import { sharesNamespace } from '#common/system/processes';
import type { Diagnostics, GuestPort, GuestPower, GuestSpec } from '../driver.ts';
import { type Accelerator, files } from '../qemu/arguments.ts';
import { connectToGuest } from '../qemu/confinement.ts';
import { discardMemory } from '../qemu/memory-stream.ts';
import { isRunning } from '../qemu/processes.ts';
import { ensureUefiFiles, readVariables, variablesFile, writeVariables } from '../qemu/uefi.ts';
import { type DomainPaths, type DomainType, portElement } from './domain-xml.ts';
import { LocalLibvirt, type LocalOptions } from './local-libvirt.ts';

interface QemuOptions extends LocalOptions {
  readonly net: Net;
  accelerator(): Promise<Accelerator>;
}

export class QemuLibvirt extends LocalLibvirt<QemuOptions> {
  protected override async domainType(): Promise<DomainType> {
    return (await this.options.accelerator()) === 'kvm' ? 'kvm' : 'qemu';
  }

  protected override async prepare(spec: GuestSpec): Promise<DomainPaths> {
    const paths = await super.prepare(spec);
    fs.rmSync(this.path(spec.id, files.pid), { force: true });
    const { screen, configDrive } = paths;
    const [, uid = 0, gid = 0] =
      />\+(\d+):\+(\d+)<\/baselabel>/.exec(await this.virsh('capabilities')) ?? [];
    fs.mkdirSync(dirname(screen), 0o700);
    fs.chownSync(dirname(screen), Number(uid), Number(gid));
    if (spec.configDrive !== undefined)
      fs.writeFileSync(configDrive, spec.configDrive, { mode: 0o600 });
    const uefi = ensureUefiFiles(spec, this.path(spec.id), 'i440fx');
    if (uefi === undefined) return paths;
    const variables = join(this.runFolder(spec.id), basename(uefi.variables));
    fs.copyFileSync(uefi.variables, `${variables}.half`);
    fs.chownSync(`${variables}.half`, Number(uid), Number(gid));
    fs.renameSync(`${variables}.half`, variables);
    return { ...paths, uefi: { ...uefi, variables } };
  }

  /** QEMU writes to a copy in the run folder, which a reboot of the host would lose. */
  private keepVariables(id: string): void {
    const [used, path] = [
      readVariables(join(this.runFolder(id), variablesFile)),
      this.path(id, variablesFile),
    ];
    if (used !== undefined && readVariables(path)?.equals(used) === false)
      writeVariables(path, used);
  }

  protected override async release(id: string): Promise<void> {
    this.keepVariables(id);
    await super.release(id);
  }

  override async uefiVariables(id: string): Promise<Buffer | undefined> {
    this.keepVariables(id);
    return readVariables(this.path(id, variablesFile));
  }

  protected override async maintain(id: string, power: GuestPower): Promise<void> {
    this.recordPid(id);
    this.keepVariables(id);
    // QEMU repeats the failed write, so a guest waits for a full cluster and loses nothing.
    if (power === 'paused' && (await this.virsh('domstate', id, '--reason')).includes('I/O error'))
      await this.virsh('resume', id);
    await super.maintain(id, power);
  }

  /** For the lease watchdog. A container's process could imitate the command line. */
  private recordPid(id: string): void {
    if (fs.existsSync(this.path(id, files.pid))) return;
    const pid = fs
      .readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .find((name) => isRunning(Number(name), id) && sharesNamespace(Number(name), 'pid'));
    if (pid !== undefined) fs.writeFileSync(this.path(id, files.pid), pid);
  }

  override suspend(id: string): Promise<void> {
    const memory = this.path(id, files.memory);
    return this.locks.within(id, async () => {
      if (!fs.existsSync(memory) || (await this.power(id)) !== 'off') {
        await this.requireOn(id);
        await this.virsh('save', id, memory);
      }
      await this.powerOff(id);
    });
  }

  override async wake(spec: GuestSpec): Promise<void> {
    const memory = this.path(spec.id, files.memory);
    await this.locks.within(spec.id, async () => {
      const power = fs.existsSync(memory) ? await this.power(spec.id) : 'off';
      // An interrupted attempt may not have loaded all of it.
      if (power === 'paused') await this.powerOff(spec.id);
      // Release 0.5 let the guest run first.
      if (power === 'running') await discardMemory(memory);
    });
    await this.launch(spec.id, async () => {
      if (!fs.existsSync(memory))
        throw new Failure(
          'conflict',
          'guest-failed',
          "The server's saved memory is missing. Hard reboot the server",
        );
      await this.prepare(spec);
      await this.virsh('restore', memory, '--paused');
      await discardMemory(memory);
      await this.virsh('resume', spec.id);
    });
  }

  override plugPort(id: string, port: GuestPort): Promise<void> {
    return this.plug(id, port.id, async () => ({ interface: portElement('qemu', port) }));
  }

  override unplugPort(id: string, portId: string, signal: AbortSignal): Promise<void> {
    return this.unplug({ id, deviceId: portId, signal }, () =>
      this.virsh('detach-device-alias', id, `ua-${portId}`),
    );
  }

  override async open(id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    await this.requireOn(id);
    const path = this.pathsOf(id)[what];
    if (what === 'screen') return connectToGuest(path, this.options.net);
    const socket = this.options.net.connect({ path });
    await once(socket, 'connect');
    return socket;
  }

  override async interrupt(id: string): Promise<void> {
    await this.requireOn(id);
    await this.virsh('inject-nmi', id);
  }

  override async diagnostics(id: string): Promise<Diagnostics> {
    const state = await this.requireOn(id);
    const lines = (await this.virsh('domstats', id, '--vcpu', '--balloon', '--block')).matchAll(
      /([\w.-]+)=(.*)/g,
    );
    const stats = new Map([...lines].map(([, name, value]) => [name, value]));
    const count = (name: string) => Number(stats.get(name) ?? 0);
    const mib = (name: string) => Math.round(count(name) / 1024);
    const startedMs = fs.statSync(dirname(this.pathsOf(id).screen)).mtimeMs;
    return {
      state,
      uptimeS: Math.max(0, Math.floor(this.options.clock.nowUs() / 1e6 - startedMs / 1e3)),
      cpuTimesNs: Array.from({ length: count('vcpu.current') }, (_, at) =>
        count(`vcpu.${at}.time`),
      ),
      memoryMaxMib: mib('balloon.maximum'),
      memoryUsedMib: mib('balloon.current'),
      memoryResidentMib: mib('balloon.rss'),
      disks: Array.from({ length: count('block.count') }, (_, at) => ({
        id: basename(stats.get(`block.${at}.path`) ?? ''),
        readBytes: count(`block.${at}.rd.bytes`),
        readRequests: count(`block.${at}.rd.reqs`),
        writeBytes: count(`block.${at}.wr.bytes`),
        writeRequests: count(`block.${at}.wr.reqs`),
        errors: count(`block.${at}.errors`),
      })).filter((disk) => disk.id !== files.configDrive),
    };
  }
}
