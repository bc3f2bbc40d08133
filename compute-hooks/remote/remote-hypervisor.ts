/** An RPC client for a remote host's hypervisor. Connection errors fail as `unreachable`. */
import type { Duplex } from 'node:stream';
import { Type } from 'typebox';
import { type Clock, type Logger, messageOf } from '#common';
import type { RpcClient } from '#wire';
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
} from '../drivers/driver.ts';
import {
  DeviceLayoutShape,
  DiagnosticsShape,
  encodeSpec,
  HostInfoShape,
  PowerShape,
  ProgressShape,
  read,
  StateShape,
} from './shapes.ts';

export interface RemoteParts {
  readonly clock: Clock;
  readonly log: Logger;
}

const retryMs = 500;

const States = Type.Array(StateShape);

export class RemoteHypervisor implements Hypervisor {
  private readonly client: RpcClient;
  private readonly listeners = new Set<(state: GuestState) => void>();
  private readonly over = new AbortController();

  constructor(client: RpcClient, parts: RemoteParts) {
    this.client = client;
    void client.ended.then(() => this.over.abort());
    void this.stayWatching(parts);
  }

  /** Restarts an interrupted watch while connected, and reports the states that it missed. */
  private async stayWatching({ clock, log }: RemoteParts): Promise<void> {
    const { signal } = this.over;
    const news = (state: unknown) => this.notify(read(StateShape, state));
    for (let round = 0; !signal.aborted; round++) {
      try {
        // Awaited together, because both reject when the host disconnects.
        const watching = this.client.call('watch', {}, { news, signal });
        await Promise.all([watching, ...(round > 0 ? [this.catchUp()] : [])]);
      } catch (error) {
        if (signal.aborted) return;
        log.warn({ err: error }, `lost the guest events of a compute host: ${messageOf(error)}`);
      }
      await clock.sleep(retryMs);
    }
  }

  private async catchUp(): Promise<void> {
    for (const state of await this.list()) this.notify(state);
  }

  private notify(state: GuestState): void {
    for (const listener of this.listeners) listener(state);
  }

  async facts(): Promise<HypervisorDetails> {
    return read(HostInfoShape, await this.client.call('facts', {}));
  }

  async list(): Promise<readonly GuestState[]> {
    return read(States, await this.client.call('list', {}));
  }

  async power(id: string): Promise<GuestPower> {
    return read(PowerShape, await this.client.call('power', { id }));
  }

  private async invoke(call: string, args: unknown, signal?: AbortSignal): Promise<void> {
    await this.client.call(call, args, signal === undefined ? {} : { signal });
  }

  start(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    return this.invoke('start', encodeSpec(spec), signal);
  }

  wake(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    return this.invoke('wake', encodeSpec(spec), signal);
  }

  stop(id: string, { graceMs }: { readonly graceMs: number }): Promise<void> {
    return this.invoke('stop', { id, graceMs });
  }

  askReboot(id: string): Promise<void> {
    return this.invoke('ask-reboot', { id });
  }

  pause(id: string): Promise<void> {
    return this.invoke('pause', { id });
  }

  resume(id: string): Promise<void> {
    return this.invoke('resume', { id });
  }

  suspend(id: string, signal: AbortSignal): Promise<void> {
    return this.invoke('suspend', { id }, signal);
  }

  async places(id: string): Promise<DeviceLayout> {
    return read(DeviceLayoutShape, await this.client.call('places', { id }));
  }

  receive(spec: GuestSpec, before: { readonly console: Buffer }): Promise<Duplex> {
    const console = before.console.toString('base64');
    return this.client.open('receive', { spec: encodeSpec(spec), console });
  }

  received(id: string, signal: AbortSignal): Promise<void> {
    return this.invoke('received', { id }, signal);
  }

  async send(id: string, to: Duplex, { signal, progress }: TransferOptions): Promise<void> {
    try {
      await this.client.call(
        'send',
        { id },
        { signal, to, news: (now) => progress(read(ProgressShape, now)) },
      );
    } catch (error) {
      to.destroy();
      throw error;
    }
  }

  async hasGone(id: string): Promise<boolean> {
    return read(Type.Boolean(), await this.client.call('has-gone', { id }));
  }

  async uefiVariables(id: string): Promise<Buffer | undefined> {
    const text = read(Type.String(), await this.client.call('uefi-variables', { id }));
    return text === '' ? undefined : Buffer.from(text, 'base64');
  }

  remove(id: string): Promise<void> {
    return this.invoke('remove', { id });
  }

  plugDisk(id: string, disk: GuestDisk): Promise<void> {
    return this.invoke('plug-disk', { id, disk });
  }

  unplugDisk(id: string, part: string, signal: AbortSignal): Promise<void> {
    return this.invoke('unplug-disk', { id, part }, signal);
  }

  resizeDisk(id: string, part: string, sizeBytes: number): Promise<void> {
    return this.invoke('resize-disk', { id, part, sizeBytes });
  }

  async mirrorDisk(
    id: string,
    disk: GuestDisk,
    { signal, progress }: TransferOptions,
  ): Promise<void> {
    const news = (now: unknown) => progress(read(ProgressShape, now));
    await this.client.call('mirror-disk', { id, disk }, { signal, news });
  }

  pivotDisk(id: string, disk: GuestDisk): Promise<void> {
    return this.invoke('pivot-disk', { id, disk });
  }

  unmirrorDisk(id: string, part: string): Promise<void> {
    return this.invoke('unmirror-disk', { id, part });
  }

  plugPort(id: string, port: GuestPort): Promise<void> {
    return this.invoke('plug-port', { id, port });
  }

  unplugPort(id: string, part: string, signal: AbortSignal): Promise<void> {
    return this.invoke('unplug-port', { id, part }, signal);
  }

  async consoleLog(id: string, bytesMax: number): Promise<Buffer> {
    const text = await this.client.call('console-log', { id, bytesMax });
    return Buffer.from(read(Type.String(), text), 'base64');
  }

  open(id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    return this.client.open('open', { id, what });
  }

  async diagnostics(id: string): Promise<Diagnostics> {
    return read(DiagnosticsShape, await this.client.call('diagnostics', { id }));
  }

  setPassword(id: string, user: string, password: string): Promise<void> {
    return this.invoke('set-password', { id, user, password });
  }

  async freeze(id: string): Promise<boolean> {
    return read(Type.Boolean(), await this.client.call('freeze', { id }));
  }

  thaw(id: string): Promise<void> {
    return this.invoke('thaw', { id });
  }

  interrupt(id: string): Promise<void> {
    return this.invoke('interrupt', { id });
  }

  watch(listener: (state: GuestState) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.over.abort();
  }
}
