/** Servers as runc containers. All state is in files, so they outlive this process. */
import * as fs from 'node:fs';
import { availableParallelism, cpus, release, totalmem } from 'node:os';
import type { Duplex } from 'node:stream';
import { Failure, ifThere, KeyedLocks, type Logger, messageOf, type Timer } from '#common';
import { cgroupProblem } from '#common/confinement/cgroups';
import { findProcess } from '#common/system/processes';
import { runTool } from '#common/system/tools';
import { containerDriver, unsupported } from '../capabilities.ts';
import type {
  Diagnostics,
  GuestDisk,
  GuestPort,
  GuestPower,
  GuestSpec,
  GuestState,
  Hypervisor,
  HypervisorDetails,
} from '../driver.ts';
import { PartialDriver } from '../partial-driver.ts';
import { guestsIn } from '../qemu/processes.ts';
import { cpuTimeNs, innerGroup, isPaused, memoryBytes, setFrozen } from './cgroups.ts';
import { attachTerminal, readLog } from './console.ts';
import { attachVolume, diskFile, flushMs, rootStatistics, withdrawVolume } from './disks.ts';
import { findSpec, findStarted, type LaunchOptions, launch, runc, saveSpec } from './launch.ts';
import { type Container, containerOf } from './layout.ts';
import { connectPort, disconnectPort } from './network.ts';
import { shutDown, tearDown } from './teardown.ts';
import { ensureWatchdog, hasStalled } from './watchdog.ts';

export interface ContainersOptions extends LaunchOptions {
  readonly folder: string;
  prepare(): Promise<void>;
  readonly log: Logger;
}

const checkEveryMs = 1_000;
const settleMs = 3_000;
const rebootGraceMs = 60_000;
/** How long a container that is powered off may write out its cache. */
const powerOffFlushMs = 10_000;
/** reboot(2) ends the first process of a PID namespace as if by SIGHUP. */
const rebootStatus = '129';

export class Containers extends PartialDriver implements Hypervisor {
  private readonly options: ContainersOptions;
  private readonly locks = new KeyedLocks();
  private readonly listeners = new Set<(state: GuestState) => void>();
  private readonly checking = new Set<string>();
  private readonly rebooting = new Set<string>();
  private timer: Timer;

  constructor(options: ContainersOptions) {
    super();
    this.options = options;
    this.timer = options.clock.after(0, () => this.check());
  }

  /** The version is the kernel's. */
  async facts(): Promise<HypervisorDetails> {
    const [major = 0, minor = 0] = release().split(/\D/).map(Number);
    const model = cpus()[0]?.model ?? 'unknown';
    const unlimited = cgroupProblem('guests');
    return {
      type: 'lxc',
      version: major * 1_000_000 + minor * 1_000,
      vcpus: availableParallelism(),
      memoryMib: Math.floor(totalmem() / 2 ** 20),
      cpu: {
        arch: 'x86_64',
        vendor: /AMD/i.test(model) ? 'AMD' : 'Intel',
        model,
        accelerator: 'none',
      },
      drivers: [containerDriver],
      ...(unlimited === undefined ? {} : { unlimited }),
    };
  }

  list(): Promise<GuestState[]> {
    return Promise.all(
      guestsIn(this.options.folder).map(async (id) => ({ id, power: await this.power(id) })),
    );
  }

  async power(id: string): Promise<GuestPower> {
    const container = this.container(id);
    if (this.rebooting.has(id) || isRebootRequested(container)) return 'running';
    if (this.findRunning(container) === undefined) return 'off';
    return isPaused(container) ? 'paused' : 'running';
  }

  async start(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    await this.options.prepare();
    await this.change(spec.id, async (container) => {
      signal.throwIfAborted();
      if (this.findRunning(container) === undefined) await this.boot(container, spec);
      else setFrozen(innerGroup(container), false);
    });
  }

  stop(id: string, { graceMs }: { readonly graceMs: number }): Promise<void> {
    const { clock } = this.options;
    return this.change(id, async (container) => {
      if (graceMs > 0) await shutDown(container, graceMs, clock);
      await tearDown(container, graceMs > 0 ? flushMs : powerOffFlushMs, clock);
    });
  }

  askReboot(id: string): Promise<void> {
    return this.change(id, async (container) => {
      const spec = this.getRunning(container);
      await shutDown(container, rebootGraceMs, this.options.clock);
      await this.boot(container, spec);
    });
  }

  override pause(id: string): Promise<void> {
    return this.change(id, async (container) => {
      this.getRunning(container);
      if (!isPaused(container)) await runc(container, 'pause');
    });
  }

  override resume(id: string): Promise<void> {
    return this.change(id, async (container) => {
      this.getRunning(container);
      setFrozen(innerGroup(container), false);
    });
  }

  remove(id: string): Promise<void> {
    return this.change(id, async (container) => {
      await tearDown(container, powerOffFlushMs, this.options.clock);
      fs.rmSync(container.folder, { recursive: true, force: true });
    });
  }

  override plugDisk(id: string, disk: GuestDisk): Promise<void> {
    return this.change(id, async (container) => {
      const spec = this.getRunning(container);
      await attachVolume(container, disk, this.options.clock);
      saveSpec(container, { ...spec, disks: [...without(spec.disks, disk.id), disk] });
    });
  }

  override unplugDisk(id: string, diskId: string): Promise<void> {
    const { clock } = this.options;
    return this.change(id, async (container) => {
      const spec = this.findRunning(container);
      const disk = spec?.disks.find((one) => one.id === diskId);
      if (spec !== undefined && disk !== undefined) {
        await withdrawVolume(container, disk, clock);
        saveSpec(container, { ...spec, disks: without(spec.disks, diskId) });
      }
      await diskFile(container, diskId, clock).close();
    });
  }

  override async resizeDisk(id: string): Promise<void> {
    throw new Failure(
      'conflict',
      'size-at-next-start',
      `Server ${id} is a container, and sees the new size at its next start. Reboot it, or attach the volume again`,
    );
  }

  override plugPort(id: string, port: GuestPort): Promise<void> {
    return this.change(id, async (container) => {
      const spec = this.getRunning(container);
      saveSpec(container, { ...spec, ports: [...without(spec.ports, port.id), port] });
      await connectPort(container, port);
    });
  }

  /** The interface disappears when the port's veth is deleted. */
  override unplugPort(id: string, portId: string): Promise<void> {
    return this.change(id, async (container) => {
      const spec = this.findRunning(container);
      const port = spec?.ports.find((one) => one.id === portId);
      if (spec === undefined || port === undefined) return;
      await disconnectPort(port);
      saveSpec(container, { ...spec, ports: without(spec.ports, portId) });
    });
  }

  override async consoleLog(id: string, bytesMax: number): Promise<Buffer> {
    return readLog(this.container(id), bytesMax);
  }

  override async open(id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    if (what === 'screen') throw unsupported(what);
    this.getRunning(this.container(id));
    return attachTerminal(this.container(id));
  }

  override async diagnostics(id: string): Promise<Diagnostics> {
    const container = this.container(id);
    const { memoryMib, disks } = this.getRunning(container);
    const nowUs = this.options.clock.nowUs();
    const usedMib = Math.ceil(memoryBytes(container) / 2 ** 20);
    return {
      state: isPaused(container) ? 'paused' : 'running',
      uptimeS: Math.max(0, Math.floor((nowUs - (findStarted(container)?.atUs ?? nowUs)) / 1e6)),
      cpuTimesNs: [cpuTimeNs(container)],
      memoryMaxMib: memoryMib,
      memoryUsedMib: usedMib,
      memoryResidentMib: usedMib,
      disks: disks
        .filter(({ bootIndex }) => bootIndex === 0)
        .map((root) => ({ id: root.id, ...rootStatistics(container) })),
    };
  }

  /** The snapshot has all earlier writes, although the container keeps writing. */
  override freeze(id: string): Promise<boolean> {
    return this.change(id, async (container) => {
      if (this.findRunning(container) !== undefined)
        await runTool(['sync', '-f', container.path('disk')], { timeoutMs: flushMs });
      return false;
    });
  }

  watch(listener: (state: GuestState) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.timer.cancel();
    this.listeners.clear();
  }

  private container(id: string): Container {
    return containerOf(this.options.folder, id);
  }

  private change<T>(id: string, work: (container: Container) => Promise<T>): Promise<T> {
    return this.locks.within(id, () => work(this.container(id)));
  }

  /** A container without its terminal or a disk is not running. conmon exits with its init. */
  private findRunning(container: Container): GuestSpec | undefined {
    if (
      !fs.existsSync(container.path('started')) ||
      findProcess(container.path('conmon')) === undefined
    )
      return undefined;
    const spec = findSpec(container);
    return spec?.disks.every(({ id }) => diskFile(container, id, this.options.clock).isOpen)
      ? spec
      : undefined;
  }

  private getRunning(container: Container): GuestSpec {
    const spec = this.findRunning(container);
    if (spec !== undefined) return spec;
    throw new Failure(
      'conflict',
      'guest-off',
      `Server ${container.id} is not running. Start it first`,
    );
  }

  private async boot(container: Container, spec: GuestSpec): Promise<void> {
    await tearDown(container, flushMs, this.options.clock);
    try {
      await launch(container, spec, this.options);
    } catch (error) {
      await tearDown(container, powerOffFlushMs, this.options.clock);
      throw error;
    }
  }

  private check(): void {
    const { clock, folder, log } = this.options;
    this.timer = clock.after(checkEveryMs, () => this.check());
    for (const id of guestsIn(folder)) {
      if (this.checking.has(id)) continue;
      this.checking.add(id);
      this.change(id, (container) => this.reap(container))
        .catch((error: unknown) =>
          log.warn(
            { err: error, server: id },
            `could not clean up or reboot a container: ${messageOf(error)}`,
          ),
        )
        .finally(() => this.checking.delete(id));
    }
  }

  private async reap(container: Container): Promise<void> {
    if (!fs.existsSync(container.path())) return;
    const running = this.findRunning(container);
    if (running !== undefined) return ensureWatchdog(container, running, this.options);
    const { id } = container;
    const { clock, log } = this.options;
    // The controller ignores the report until the operation that started the container ends.
    const ageMs = (clock.nowUs() - (findStarted(container)?.atUs ?? 0)) / 1_000;
    if (ageMs >= 0 && ageMs < settleMs) return;
    if (hasStalled(container))
      log.warn({ server: id }, 'a container lost power because its root disk did not answer');
    const spec = isRebootRequested(container) ? findSpec(container) : undefined;
    if (spec !== undefined) {
      this.rebooting.add(id);
      return await this.boot(container, spec).finally(() => this.rebooting.delete(id));
    }
    await tearDown(container, flushMs, clock);
    for (const listener of this.listeners) listener({ id, power: 'off' });
  }
}

/** Whether the container's init system, or the watchdog that stopped it, asked for a reboot. */
function isRebootRequested(container: Container): boolean {
  if (hasStalled(container)) return findStarted(container) !== undefined;
  const status = ifThere(() => fs.readFileSync(container.path('exits', container.name), 'utf8'));
  const started = status === rebootStatus ? findStarted(container) : undefined;
  return started !== undefined && started.stopSignal === undefined;
}

const without = <T extends { readonly id: string }>(all: readonly T[], id: string): T[] =>
  all.filter((one) => one.id !== id);
