/** A hypervisor that only records state. Changes take effect at once, or after `delayMs`. */

import { Duplex, PassThrough } from 'node:stream';
import type { Clock, Failure } from '#common';
import type {
  DeviceLayout,
  Diagnostics,
  GuestDisk,
  GuestPort,
  GuestPower,
  GuestSpec,
  GuestState,
  HostCapabilities,
  Hypervisor,
  HypervisorDetails,
  TransferOptions,
} from './driver.ts';
import { guestOff, memoryMissing, noMirror } from './driver-failures.ts';
import { fakeScreen } from './fake-screen.ts';

interface FakeGuest {
  readonly mirrors: Map<string, GuestDisk>;
  frozen?: boolean;
  spec: GuestSpec;
  power: GuestPower;
  suspended: boolean;
  console: string;
  startedMs: number;
}

export interface FakeOptions {
  readonly clock: Clock;
  readonly vcpus?: number;
  readonly memoryMib?: number;
  readonly delayMs?: number;
}

const bootLines = ({ name, memoryMib, vcpus }: GuestSpec) =>
  `booting ${name}\n${memoryMib} MiB of memory\n${vcpus} processors\nroot is there\n${name} login:\n`;

export class FakeHypervisor implements Hypervisor {
  private readonly options: FakeOptions;
  readonly guests = new Map<string, FakeGuest>();
  private readonly gone = new Set<string>();
  private readonly listeners = new Set<(state: GuestState) => void>();
  /** Makes the following calls of this name fail. */
  failing: { readonly call: string; readonly failure: Failure } | undefined;
  /** Guests boot with its full CPU and its last machine type. */
  capabilities: HostCapabilities | undefined;

  constructor(options: FakeOptions) {
    this.options = options;
  }

  private async step(call: string): Promise<void> {
    if (this.options.delayMs) await this.options.clock.sleep(this.options.delayMs);
    if (this.failing?.call === call) throw this.failing.failure;
  }

  async facts(): Promise<HypervisorDetails> {
    return {
      type: 'fake',
      version: 1_000_000,
      vcpus: this.options.vcpus ?? 1000,
      memoryMib: this.options.memoryMib ?? 8_000_000,
      cpu: { arch: 'x86_64', vendor: 'fake', model: 'fake', accelerator: 'none' },
      ...(this.capabilities && { capabilities: this.capabilities }),
    };
  }

  async list(): Promise<GuestState[]> {
    return [...this.guests].map(([id, { power }]) => ({ id, power }));
  }

  async power(id: string): Promise<GuestPower> {
    return this.guests.get(id)?.power ?? 'off';
  }

  async start(spec: GuestSpec): Promise<void> {
    await this.step('start');
    const known = this.guests.get(spec.id);
    if (known !== undefined && known.power !== 'off') {
      known.power = 'running';
      return;
    }
    this.add(spec, 'running', `${known?.console ?? ''}${bootLines(spec)}`);
  }

  private add(spec: GuestSpec, power: GuestPower, console: string): void {
    const startedMs = this.options.clock.monotonicMs();
    const mirrors = new Map<string, GuestDisk>();
    this.guests.set(spec.id, { spec, power, suspended: false, console, startedMs, mirrors });
  }

  private getRunning(id: string): FakeGuest {
    const guest = this.guests.get(id);
    if (guest !== undefined && guest.power !== 'off') return guest;
    throw guestOff(id);
  }

  async stop(id: string): Promise<void> {
    await this.step('stop');
    const guest = this.guests.get(id);
    if (guest !== undefined) guest.power = 'off';
  }

  async askReboot(id: string): Promise<void> {
    await this.step('askReboot');
    const guest = this.getRunning(id);
    guest.power = 'running';
    guest.console += bootLines(guest.spec);
  }

  async pause(id: string): Promise<void> {
    await this.step('pause');
    this.getRunning(id).power = 'paused';
  }

  async resume(id: string): Promise<void> {
    await this.step('resume');
    this.getRunning(id).power = 'running';
    this.gone.delete(id);
  }

  async suspend(id: string): Promise<void> {
    await this.step('suspend');
    const guest = this.guests.get(id);
    if (guest?.suspended) return;
    const running = this.getRunning(id);
    running.power = 'off';
    running.suspended = true;
  }

  async wake(spec: GuestSpec): Promise<void> {
    await this.step('wake');
    const guest = this.guests.get(spec.id);
    if (guest === undefined || (guest.power === 'off' && !guest.suspended)) throw memoryMissing();
    guest.power = 'running';
    guest.suspended = false;
  }

  async places(id: string): Promise<DeviceLayout> {
    const { places } = this.getRunning(id).spec;
    if (places !== undefined || this.capabilities === undefined) return places ?? {};
    const { fullCpu, machineTypes } = this.capabilities;
    return { machine: machineTypes.at(-1) ?? '', cpu: JSON.stringify(fullCpu) };
  }

  async receive(spec: GuestSpec): Promise<Duplex> {
    await this.step('receive');
    this.add(spec, 'paused', '');
    return new PassThrough().resume();
  }

  async received(id: string): Promise<void> {
    await this.step('received');
    this.getRunning(id);
  }

  async send(id: string, to: Duplex, { signal, progress }: TransferOptions): Promise<void> {
    signal.throwIfAborted();
    const guest = this.getRunning(id);
    await this.step('send');
    progress({ totalBytes: 1, doneBytes: 1, leftBytes: 0 });
    to.end('memory');
    guest.power = 'paused';
    this.gone.add(id);
  }

  async hasGone(id: string): Promise<boolean> {
    return this.gone.has(id);
  }

  async uefiVariables(id: string): Promise<Buffer | undefined> {
    return this.guests.get(id)?.spec.uefi?.variables;
  }

  async remove(id: string): Promise<void> {
    this.gone.delete(id);
    await this.step('remove');
    this.guests.delete(id);
  }

  async plugDisk(id: string, disk: GuestDisk): Promise<void> {
    await this.step('plugDisk');
    const guest = this.getRunning(id);
    const others = guest.spec.disks.filter((one) => one.id !== disk.id);
    guest.spec = { ...guest.spec, disks: [...others, disk] };
  }

  async unplugDisk(id: string, diskId: string): Promise<void> {
    await this.step('unplugDisk');
    const guest = this.guests.get(id);
    if (guest !== undefined)
      guest.spec = { ...guest.spec, disks: guest.spec.disks.filter((one) => one.id !== diskId) };
  }

  async resizeDisk(): Promise<void> {
    await this.step('resizeDisk');
  }

  async mirrorDisk(
    id: string,
    other: GuestDisk,
    { signal, progress }: TransferOptions,
  ): Promise<void> {
    signal.throwIfAborted();
    const guest = this.getRunning(id);
    await this.step('mirrorDisk');
    progress({ totalBytes: 1, doneBytes: 1, leftBytes: 0 });
    guest.mirrors.set(other.id, other);
  }

  async pivotDisk(id: string, other: GuestDisk): Promise<void> {
    await this.step('pivotDisk');
    const guest = this.getRunning(id);
    if (guest.spec.disks.some((one) => one.id === other.id && one.serial === other.serial)) return;
    if (!guest.mirrors.delete(other.id)) throw noMirror();
    const disks = guest.spec.disks.map((one) => (one.id === other.id ? other : one));
    guest.spec = { ...guest.spec, disks };
  }

  async unmirrorDisk(id: string, diskId: string): Promise<void> {
    await this.step('unmirrorDisk');
    this.guests.get(id)?.mirrors.delete(diskId);
  }

  async plugPort(id: string, port: GuestPort): Promise<void> {
    await this.step('plugPort');
    const guest = this.getRunning(id);
    const others = guest.spec.ports.filter((one) => one.id !== port.id);
    guest.spec = { ...guest.spec, ports: [...others, port] };
  }

  async unplugPort(id: string, portId: string): Promise<void> {
    await this.step('unplugPort');
    const guest = this.guests.get(id);
    if (guest !== undefined)
      guest.spec = { ...guest.spec, ports: guest.spec.ports.filter((one) => one.id !== portId) };
  }

  async consoleLog(id: string, bytesMax: number): Promise<Buffer> {
    return Buffer.from((this.guests.get(id)?.console ?? '').slice(-bytesMax));
  }

  async open(id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    const { spec } = this.getRunning(id);
    if (what === 'screen') return fakeScreen(spec.name);
    return new Duplex({
      read() {},
      write(chunk, _encoding, done) {
        this.push(chunk);
        done();
      },
    });
  }

  async diagnostics(id: string): Promise<Diagnostics> {
    const { spec, power, startedMs } = this.getRunning(id);
    return {
      state: power,
      uptimeS: Math.floor((this.options.clock.monotonicMs() - startedMs) / 1000),
      cpuTimesNs: Array.from({ length: spec.vcpus }, () => 0),
      memoryMaxMib: spec.memoryMib,
      memoryUsedMib: spec.memoryMib,
      disks: spec.disks.map(({ id: disk }) => ({
        id: disk,
        readBytes: 0,
        readRequests: 0,
        writeBytes: 0,
        writeRequests: 0,
        errors: 0,
      })),
    };
  }

  async setPassword(id: string, user: string): Promise<void> {
    const guest = this.getRunning(id);
    await this.step('setPassword');
    guest.console += `password of ${user} changed\n`;
  }

  async freeze(id: string): Promise<boolean> {
    await this.step('freeze');
    this.getRunning(id).frozen = true;
    return true;
  }

  async thaw(id: string): Promise<void> {
    await this.step('thaw');
    const guest = this.guests.get(id);
    if (guest !== undefined) guest.frozen = false;
  }

  async interrupt(id: string): Promise<void> {
    this.getRunning(id);
  }

  watch(listener: (state: GuestState) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  endByItself(id: string): void {
    this.getRunning(id).power = 'off';
    for (const listener of this.listeners) listener({ id, power: 'off' });
  }

  async close(): Promise<void> {}
}
