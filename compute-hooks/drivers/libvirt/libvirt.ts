/** The life cycle of libvirt domains, by `virsh`. It touches only domains in its folder. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  type Clock,
  Failure,
  isFailure,
  KeyedLocks,
  type Logger,
  pollUntil,
  type RunningJob,
  startJob,
  type WorkObservers,
} from '#common';
import { installAdvice } from '#common/system/distribution';
import { tryTool } from '#common/system/tools';
import type {
  GuestPower,
  GuestSpec,
  GuestState,
  Hypervisor,
  HypervisorDetails,
} from '../driver.ts';
import { PartialDriver } from '../partial-driver.ts';
import { guestsIn } from '../qemu/processes.ts';
import { libvirtDriver } from './describe.ts';
import { LoopDisks } from './loop-disks.ts';
import { runFolderOf } from './run-folder.ts';

export interface LibvirtOptions {
  readonly folder: string;
  readonly uri: string;
  readonly pollMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  prepare(): Promise<void>;
}

const commandMs = 300_000;
const memoryCommandMs = 3_600_000;

export abstract class Libvirt<Options extends LibvirtOptions>
  extends PartialDriver
  implements Hypervisor
{
  protected readonly options: Options;
  protected readonly locks = new KeyedLocks();
  private readonly listeners = new Set<(state: GuestState) => void>();
  private readonly watched: Set<string>;
  private readonly watcher: RunningJob;

  protected abstract boot(spec: GuestSpec, signal: AbortSignal): Promise<void>;
  /** Periodic upkeep of a domain that is on. */
  protected abstract maintain(id: string, power: GuestPower): Promise<void>;
  /** `state` is that of `virsh list`, and undefined for an unknown domain. */
  protected abstract powerOf(state: string | undefined): GuestPower;
  /** Deletes what a stopped domain keeps outside its directory. */
  protected async discard(_id: string): Promise<void> {}

  protected environment(): Record<string, string> {
    return {};
  }

  constructor(options: Options) {
    super();
    this.options = options;
    fs.mkdirSync(options.folder, { recursive: true, mode: 0o700 });
    this.watched = new Set(guestsIn(options.folder));
    const { clock, log, observers, pollMs: idleMs } = options;
    this.watcher = startJob(
      { name: 'libvirt guest check', step: () => this.poll() },
      { clock, log, observers, idleMs, restRatio: 10 },
    );
  }

  async facts(): Promise<HypervisorDetails> {
    const driver = libvirtDriver(this.options.uri);
    let text = '';
    let problem: string | undefined;
    try {
      text = await this.virsh('version; nodeinfo');
    } catch (error) {
      if (!isFailure(error)) throw error;
      problem = error.message;
    }
    const [, type = 'libvirt', major = 0, minor = 0, patch = 0] =
      /Running hypervisor: (\S+) (\d+)\.(\d+)\.(\d+)/.exec(text) ?? [];
    return {
      type,
      version: Number(major) * 1_000_000 + Number(minor) * 1_000 + Number(patch),
      vcpus: Number(/CPU\(s\): +(\d+)/.exec(text)?.[1] ?? 0),
      memoryMib: Math.floor(Number(/Memory size: +(\d+)/.exec(text)?.[1] ?? 0) / 1024),
      cpu: {
        arch: 'x86_64',
        vendor: '',
        model: /CPU model: +(.*)/.exec(text)?.[1] ?? '',
        accelerator: 'libvirt',
      },
      drivers: [driver],
      ...(problem !== undefined && { problem }),
    };
  }

  async list(): Promise<GuestState[]> {
    const ids = guestsIn(this.options.folder);
    const states = ids.length === 0 ? undefined : await this.states();
    return ids.map((id) => ({ id, power: this.powerOf(states?.get(id)) }));
  }

  async power(id: string): Promise<GuestPower> {
    return fs.existsSync(this.path(id)) ? this.powerOf((await this.states()).get(id)) : 'off';
  }

  start(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    return this.launch(spec.id, () => this.boot(spec, signal));
  }

  protected launch(id: string, boot: () => Promise<void>): Promise<void> {
    return this.locks.within(id, async () => {
      await this.options.prepare();
      // Without libvirt this fails before there is anything to remove.
      const power = this.powerOf((await this.states()).get(id));
      fs.mkdirSync(this.path(id), { recursive: true, mode: 0o700 });
      this.watched.add(id);
      if (power === 'off') await boot();
      if (power === 'paused') await this.virsh('resume', id);
      await this.maintain(id, 'running');
    });
  }

  async stop(id: string, { graceMs }: { readonly graceMs: number }): Promise<void> {
    const polling = { clock: this.options.clock, everyMs: 1_000, limitMs: graceMs };
    if (graceMs > 0 && (await this.power(id)) === 'running' && (await this.requestShutdown(id)))
      await pollUntil(polling, async () => (await this.power(id)) === 'off');
    await this.locks.within(id, () => this.powerOff(id));
  }

  /** Xen and ESXi refuse it for a guest without their tools. */
  private async requestShutdown(id: string): Promise<boolean> {
    try {
      await this.virsh('shutdown', id);
      return true;
    } catch (error) {
      if (!isFailure(error, 'conflict')) throw error;
      this.options.log.warn({ server: id }, `powering off without a shutdown: ${error.message}`);
      return false;
    }
  }

  protected async powerOff(id: string): Promise<void> {
    if ((await this.power(id)) !== 'off')
      await this.virsh('destroy', id).catch(async (error: unknown) => {
        if ((await this.power(id)) !== 'off') throw error;
      });
    await this.release(id);
    this.watched.delete(id);
  }

  async askReboot(id: string): Promise<void> {
    await this.requireOn(id);
    await this.virsh('reboot', id);
  }

  remove(id: string): Promise<void> {
    return this.locks.within(id, async () => {
      if (!fs.existsSync(this.path(id))) return;
      await this.powerOff(id);
      await this.discard(id);
      fs.rmSync(this.path(id), { recursive: true });
    });
  }

  watch(listener: (state: GuestState) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  close(): Promise<void> {
    return this.watcher.stop();
  }

  private async poll(): Promise<'idle'> {
    for (const { id, power } of this.watched.size === 0 ? [] : await this.list())
      await this.locks.within(id, async () => {
        if (!this.watched.has(id)) return;
        if (power !== 'off') return this.maintain(id, power);
        // It may have been starting.
        if ((await this.power(id)) !== 'off') return;
        await this.release(id);
        this.watched.delete(id);
        for (const listener of this.listeners) listener({ id, power });
      });
    return 'idle';
  }

  protected async requireOn(id: string): Promise<GuestPower> {
    const power = await this.power(id);
    if (power !== 'off') return power;
    throw new Failure('conflict', 'guest-off', 'The server is not running. Start it first');
  }

  protected path(id: string, ...rest: string[]): string {
    if (!/^[0-9a-f-]{36}$/.test(id))
      throw new Failure('invalid', 'bad-guest-id', 'Invalid server ID. Use a UUID');
    return join(this.options.folder, id, ...rest);
  }

  protected runFolder(id: string): string {
    return runFolderOf(this.path(id));
  }

  protected disksOf(id: string): LoopDisks {
    return new LoopDisks(this.runFolder(id), this.options.clock);
  }

  protected release(id: string): Promise<void> {
    return this.disksOf(id).removeAll();
  }

  protected writeXml(id: string, xml: string): string {
    fs.writeFileSync(this.path(id, 'request.xml'), xml);
    return this.path(id, 'request.xml');
  }

  protected async states(): Promise<Map<string, string>> {
    const rows = (await this.virsh('list', '--all')).matchAll(/^ *\S+ +(\S+) +(.+?) *$/gm);
    return new Map([...rows].map(([, name = '', state = '']) => [name, state]));
  }

  protected async virsh(command: string, ...args: string[]): Promise<string> {
    const flags = ['--quiet', '--keepalive-interval=0', `--connect=${this.options.uri}`];
    const { stdout, stderr, failure } = await tryTool(['virsh', ...flags, command, ...args], {
      env: { LIBVIRT_DEBUG: 'error', ...this.environment() },
      timeoutMs: command === 'save' || command === 'restore' ? memoryCommandMs : commandMs,
    });
    if (failure === undefined) return stdout;
    if (failure.facts.reason === 'ENOENT') {
      const message = `virsh is not installed; ${installAdvice('libvirt')}`;
      throw new Failure('unreachable', 'no-hypervisor', message);
    }
    const lines = stderr.replaceAll(/^error: /gm, '').trim();
    const cause = lines.replaceAll('\n', ': ').slice(0, 500) || 'no answer';
    const isTimedOut = failure.facts.reason === 'SIGKILL';
    if (isTimedOut || cause.includes('failed to connect to the hypervisor')) {
      const message = `libvirt is unreachable (${cause}). Start libvirtd, or correct compute.libvirtUri`;
      throw new Failure('unreachable', 'no-hypervisor', message);
    }
    const message = `virsh ${command} failed (${cause}). Correct the cause on the compute host and retry`;
    throw new Failure('conflict', 'guest-failed', message);
  }
}
