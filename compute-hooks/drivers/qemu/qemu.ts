/**
 * Guests as QEMU processes, each with its own folder and session, controlled over QMP.
 *
 *  1. A start writes the guest's files, runs QEMU, and connects to its monitor.
 *  2. QEMU outlives this process. The next process finds the folders and reconnects.
 *  3. A closed monitor means that the guest has exited, and watchers are notified. The folder stays
 *     until the guest is removed.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import {
  Failure,
  isFailure,
  type Logger,
  messageOf,
  type Net,
  pollUntil,
  type Timer,
  unlessLate,
} from '#common';
import { readPid } from '#common/system/processes';
import { cpuMismatch, incompatibleHost, recordedCpu } from '../compatibility.ts';
import type {
  DeviceLayout,
  Diagnostics,
  GuestDisk,
  GuestPort,
  GuestPower,
  GuestSpec,
  GuestState,
  Hypervisor,
  HypervisorDetails,
  TransferOptions,
} from '../driver.ts';
import { guestOff, memoryMissing } from '../driver-failures.ts';
import { Agents } from './agent.ts';
import {
  diskName,
  disksFile,
  files,
  netDevice,
  netOf,
  portDevice,
  portName,
  qemuArguments,
} from './arguments.ts';
import {
  connectToGuest,
  launch,
  prepareFolder,
  prepareUefi,
  writeForGuest,
} from './confinement.ts';
import { readConsole, trimConsole } from './console-log.ts';
import { applyLimits, dropLimits } from './control-groups.ts';
import { readCpu } from './cpu.ts';
import {
  checkNetworkNamespace,
  deviceLayoutOf,
  hasDevice,
  hasMigratedAway,
  ignoreMissingDevice,
  plug,
  plugDisk,
  resizeDisk,
  unplug,
  whileRunning,
} from './devices.ts';
import { diagnose } from './diagnostics.ts';
import { resumeAfterNoSpace } from './full-disks.ts';
import { QemuHost, type QemuHostOptions } from './host.ts';
import {
  awaitMemory,
  discardMemory,
  isMemoryOutdated,
  loadingArguments,
  migrationOf,
  saveMemory,
  sendMemory,
  serveMemory,
  statusOf,
  untilMigrated,
} from './memory-stream.ts';
import { currentNode, dropNodes, mirrorDisk, pivotDisk, unmirrorDisk } from './mirror.ts';
import { Monitor } from './monitor.ts';
import { findGuestProcess, guestsIn, killGuestProcess } from './processes.ts';
import { readVariables, variablesFile } from './uefi.ts';

export interface QemuOptions extends QemuHostOptions {
  readonly consoleBytesMax: number;
  readonly net: Net;
  readonly log: Logger;
}

const startMs = 20_000;
const pollMs = 10;
const trimEveryMs = 30_000;

export class Qemu implements Hypervisor {
  private readonly options: QemuOptions;
  private readonly host: QemuHost;
  private readonly monitors = new Map<string, Monitor>();
  private readonly connecting = new Map<string, Promise<Monitor | undefined>>();
  private readonly listeners = new Set<(state: GuestState) => void>();
  private readonly agents: Agents;
  private trimming: Timer;
  private closed = false;

  constructor(options: QemuOptions) {
    this.options = options;
    this.host = new QemuHost(options);
    fs.mkdirSync(options.folder, { recursive: true, mode: 0o700 });
    this.trimming = this.trimLater();
    const { net, clock, log } = options;
    const folderOf = (id: string): string => this.path(id);
    this.agents = new Agents({ net, clock, log, folderOf, find: (id) => this.find(id) });
  }

  private path(id: string, ...rest: string[]): string {
    if (!/^[0-9a-f-]{36}$/.test(id))
      throw new Failure('invalid', 'bad-guest-id', 'Invalid server ID. Use a UUID', {
        facts: { id },
      });
    return join(this.options.folder, id, ...rest);
  }

  facts(): Promise<HypervisorDetails> {
    return this.host.facts();
  }

  async list(): Promise<GuestState[]> {
    const ids = guestsIn(this.options.folder);
    return Promise.all(ids.map(async (id) => ({ id, power: await this.power(id) })));
  }

  async power(id: string): Promise<GuestPower> {
    const monitor = await this.find(id);
    if (monitor === undefined || this.isSaved(id)) return 'off';
    return (await statusOf(monitor)) === 'running' ? 'running' : 'paused';
  }

  async start(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    if ((await this.power(spec.id)) !== 'off') return this.resume(spec.id);
    if (this.isSaved(spec.id)) await this.end(spec.id);
    await discardMemory(this.path(spec.id, files.memory));
    await this.launch(spec, signal);
  }

  private async launch(spec: GuestSpec, signal: AbortSignal, more: readonly string[] = []) {
    const { problem } = await this.facts();
    if (problem !== undefined) throw new Failure('unreachable', 'no-hypervisor', problem);
    const accelerator = await this.host.acceleratorOf();
    const cpu = await this.host.cpuFor(spec, accelerator);
    const folder = this.path(spec.id);
    // A crash may have left a QEMU that was never connected. Two must not share the disks.
    await this.killProcess(spec.id);
    prepareFolder(folder, spec.id);
    if (spec.configDrive !== undefined)
      writeForGuest(join(folder, files.configDrive), spec.configDrive, spec.id);
    writeForGuest(join(folder, files.disks), disksFile(spec.disks), spec.id);
    const args = [...qemuArguments(spec, accelerator, cpu), ...prepareUefi(spec, folder)];
    const child = launch({
      guestId: spec.id,
      folder,
      accelerator,
      disks: spec.disks,
      enter: spec.ports[0]?.enter ?? [],
      command: [this.host.program, ...args, ...more],
    });
    let over = false;
    child.once('error', () => {
      over = true;
    });
    child.once('exit', () => {
      over = true;
    });
    try {
      if (child.pid !== undefined) await applyLimits(spec, folder, child.pid);
      await this.reach(spec.id, () => over, signal);
      fs.rmSync(join(folder, files.disks));
      await this.verifyCpu(spec);
    } catch (error) {
      if (child.pid !== undefined) await killGuestProcess(child.pid, this.options.clock);
      throw error;
    }
  }

  /** Compares the CPU that QEMU has built with the recorded one, before any memory is loaded. */
  private async verifyCpu({ id, places }: GuestSpec): Promise<void> {
    const recorded = recordedCpu(places);
    if (recorded === undefined) return;
    const reason = cpuMismatch(recorded, await readCpu(await this.get(id)));
    if (reason !== undefined) throw incompatibleHost(id, reason);
  }

  private async killProcess(id: string): Promise<void> {
    const pid = findGuestProcess(this.path(id, files.pid), id);
    if (pid !== undefined) await killGuestProcess(pid, this.options.clock);
  }

  private pidOf(id: string): number | undefined {
    return readPid(this.path(id, files.pid));
  }

  private async reach(id: string, isOver: () => boolean, signal: AbortSignal): Promise<void> {
    const { clock } = this.options;
    const outcome = await pollUntil({ clock, everyMs: pollMs, limitMs: startMs }, async () => {
      if (signal.aborted) return 'aborted';
      if (isOver()) {
        throw new Failure(
          'conflict',
          'guest-failed',
          `QEMU exited: ${this.outputTail(id)}. Correct the cause on the compute host and retry`,
        );
      }
      return (await this.find(id)) !== undefined && 'connected';
    });
    if (outcome === 'connected') return;
    throw new Failure(
      'unreachable',
      'guest-silent',
      'QEMU did not start in time. Check the load of the compute host and retry',
    );
  }

  /** Connects to the guest's monitor if needed; undefined if the guest is not running. */
  private async find(id: string): Promise<Monitor | undefined> {
    const known = this.monitors.get(id);
    if (known !== undefined && !known.isOver) return known;
    const pending = this.connecting.getOrInsertComputed(id, () => this.connect(id));
    try {
      return await pending;
    } finally {
      this.connecting.delete(id);
    }
  }

  private async connect(id: string): Promise<Monitor | undefined> {
    const path = this.path(id, files.monitor);
    if (!fs.existsSync(path)) return undefined;
    try {
      const monitor = await Monitor.connect(path, this.options);
      // Release 0.5 and earlier kept the file when they started a suspended guest afresh.
      if (this.isSaved(id) && (await isMemoryOutdated(monitor, this.path(id))))
        await discardMemory(this.path(id, files.memory));
      this.monitors.set(id, monitor);
      resumeAfterNoSpace(monitor, this.options.clock);
      void monitor.ended.then(() => this.lost(id, monitor));
      await this.agents.thawLate(id);
      return monitor;
    } catch (error) {
      if (isFailure(error, 'closed')) return undefined;
      throw error;
    }
  }

  private lost(id: string, monitor: Monitor): void {
    if (this.closed || this.monitors.get(id) !== monitor) return;
    this.monitors.delete(id);
    for (const listener of this.listeners) listener({ id, power: 'off' });
  }

  private async get(id: string): Promise<Monitor> {
    const monitor = await this.find(id);
    if (monitor !== undefined) return monitor;
    throw guestOff(id);
  }

  async stop(id: string, { graceMs }: { readonly graceMs: number }): Promise<void> {
    const monitor = await this.find(id);
    if (monitor !== undefined && graceMs > 0 && !this.isSaved(id)) {
      // A paused guest cannot shut down.
      await this.resume(id);
      await whileRunning(() => monitor.run('system_powerdown'));
      await unlessLate(this.options.clock, graceMs, monitor.ended);
    }
    await this.end(id);
  }

  private async end(id: string): Promise<void> {
    const monitor = this.monitors.get(id);
    this.monitors.delete(id);
    await this.killProcess(id);
    await dropLimits(this.path(id), this.options.clock);
    monitor?.close();
    fs.rmSync(this.path(id, files.pid), { force: true });
    fs.rmSync(this.path(id, files.monitor), { force: true });
  }

  async askReboot(id: string): Promise<void> {
    const monitor = await this.get(id);
    await this.resume(id);
    await monitor.run('send-key', {
      keys: ['ctrl', 'alt', 'delete'].map((data) => ({ type: 'qcode', data })),
    });
  }

  async pause(id: string): Promise<void> {
    await (await this.get(id)).run('stop');
  }

  async resume(id: string): Promise<void> {
    const monitor = await this.get(id);
    await discardMemory(this.path(id, files.memory));
    await monitor.run('cont');
  }

  /**
   * Invariant: the guest has not run since the file was written. Any QEMU beside the file is left
   * from an interrupted suspension or resumption, and can be ended without loss.
   */
  private isSaved(id: string): boolean {
    return fs.existsSync(this.path(id, files.memory));
  }

  async suspend(id: string, signal: AbortSignal): Promise<void> {
    const monitor = await this.find(id);
    if (!this.isSaved(id)) {
      if (monitor === undefined) throw guestOff(id);
      fs.writeFileSync(this.path(id, files.places), JSON.stringify(await this.places(id)));
      await saveMemory(monitor, this.path(id, files.memory), this.options, signal);
    }
    await this.end(id);
  }

  async wake(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    const { id } = spec;
    const monitor = await this.find(id);
    if (this.isSaved(id)) {
      await this.end(id);
      const places = this.storedLayout(id);
      await this.launch({ ...spec, places }, signal, loadingArguments);
      await serveMemory(await this.get(id), this.path(id, files.memory), this.options, signal);
    } else if (monitor === undefined) throw memoryMissing();
    await this.resume(id);
  }

  private storedLayout(id: string): DeviceLayout {
    const path = this.path(id, files.places);
    return fs.existsSync(path) ? (JSON.parse(fs.readFileSync(path, 'utf8')) as DeviceLayout) : {};
  }

  async places(id: string): Promise<DeviceLayout> {
    const monitor = await this.get(id);
    return { ...(await deviceLayoutOf(monitor)), cpu: JSON.stringify(await readCpu(monitor)) };
  }

  async receive(spec: GuestSpec, { console }: { readonly console: Buffer }): Promise<Duplex> {
    await this.remove(spec.id);
    fs.mkdirSync(this.path(spec.id), { recursive: true, mode: 0o700 });
    fs.writeFileSync(this.path(spec.id, files.console), console, { mode: 0o600 });
    await this.launch(spec, new AbortController().signal, loadingArguments);
    return awaitMemory(await this.get(spec.id), this.path(spec.id), this.options.net);
  }

  async received(id: string, signal: AbortSignal): Promise<void> {
    try {
      await untilMigrated(await this.get(id), this.options.clock, signal);
    } catch (error) {
      if (!isFailure(error, 'closed') && !isFailure(error, 'conflict')) throw error;
      throw new Failure(
        'conflict',
        'memory-refused',
        `QEMU exited: ${this.outputTail(id)}. Correct the cause on the compute host and retry`,
      );
    }
  }

  private outputTail(id: string): string {
    const path = this.path(id, files.said);
    return fs.existsSync(path) ? fs.readFileSync(path, 'utf8').trim().slice(-500) : '';
  }

  async send(id: string, to: Duplex, sending: TransferOptions): Promise<void> {
    const { net, clock } = this.options;
    await sendMemory(await this.get(id), this.path(id), to, { net, clock, ...sending });
  }

  async hasGone(id: string): Promise<boolean> {
    const monitor = await this.find(id);
    if (monitor === undefined) return false;
    return (await migrationOf(monitor)).status === 'completed' && (await hasMigratedAway(monitor));
  }

  async uefiVariables(id: string): Promise<Buffer | undefined> {
    return readVariables(this.path(id, variablesFile));
  }

  async remove(id: string): Promise<void> {
    await this.end(id);
    fs.rmSync(this.path(id), { recursive: true, force: true });
  }

  async plugDisk(id: string, disk: GuestDisk): Promise<void> {
    await plugDisk(await this.get(id), disk);
  }

  async mirrorDisk(id: string, other: GuestDisk, copying: TransferOptions): Promise<void> {
    await mirrorDisk(await this.get(id), other, { clock: this.options.clock, ...copying });
  }

  async pivotDisk(id: string, other: GuestDisk): Promise<void> {
    await pivotDisk(await this.get(id), other, this.options.clock);
  }

  async unmirrorDisk(id: string, diskId: string): Promise<void> {
    const monitor = await this.find(id);
    if (monitor !== undefined) await unmirrorDisk(monitor, diskId, this.options.clock);
  }

  async plugPort(id: string, port: GuestPort): Promise<void> {
    const monitor = await this.get(id);
    if (await hasDevice(monitor, portName(port.id))) return;
    await checkNetworkNamespace(this.pidOf(id), port);
    await ignoreMissingDevice(() => monitor.run('netdev_del', { id: netOf(port.id) }));
    await monitor.run('netdev_add', netDevice(port));
    await plug(monitor, portName(port.id), portDevice(port));
  }

  async unplugDisk(id: string, diskId: string, signal: AbortSignal): Promise<void> {
    const monitor = await this.find(id);
    if (monitor === undefined) return;
    await unplug(monitor, diskName(diskId), this.options.clock, signal);
    await dropNodes(monitor, diskId, this.options.clock);
  }

  async unplugPort(id: string, portId: string, signal: AbortSignal): Promise<void> {
    const monitor = await this.find(id);
    if (monitor === undefined) return;
    await unplug(monitor, portName(portId), this.options.clock, signal);
    await ignoreMissingDevice(() => monitor.run('netdev_del', { id: netOf(portId) }));
  }

  async resizeDisk(id: string, diskId: string, sizeBytes: number): Promise<void> {
    const monitor = await this.find(id);
    if (monitor === undefined) return;
    const node = await currentNode(monitor, diskId);
    await resizeDisk(monitor, { diskId, node }, sizeBytes, this.options.clock);
  }

  async consoleLog(id: string, bytesMax: number): Promise<Buffer> {
    return readConsole(this.path(id, files.console), bytesMax);
  }

  async open(id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    await this.get(id);
    return await connectToGuest(this.path(id, files[what]), this.options.net);
  }

  async diagnostics(id: string): Promise<Diagnostics> {
    return diagnose(await this.get(id), { pid: this.pidOf(id), clock: this.options.clock });
  }

  setPassword(id: string, user: string, password: string): Promise<void> {
    return this.agents.setPassword(id, user, password);
  }

  freeze(id: string): Promise<boolean> {
    return this.agents.freeze(id);
  }

  thaw(id: string): Promise<void> {
    return this.agents.thaw(id);
  }

  async interrupt(id: string): Promise<void> {
    await (await this.get(id)).run('inject-nmi');
  }

  watch(listener: (state: GuestState) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  private trimLater(): Timer {
    return this.options.clock.after(trimEveryMs, () => {
      if (this.closed) return;
      try {
        for (const id of this.monitors.keys())
          trimConsole(this.path(id, files.console), this.options.consoleBytesMax);
      } catch (error) {
        this.options.log.warn({ err: error }, `could not trim a console log: ${messageOf(error)}`);
      }
      this.trimming = this.trimLater();
    });
  }

  async close(): Promise<void> {
    this.closed = true;
    this.trimming.cancel();
    this.agents.close();
    for (const monitor of this.monitors.values()) monitor.close();
    this.monitors.clear();
  }
}
