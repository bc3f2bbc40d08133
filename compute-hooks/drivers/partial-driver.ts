/** The optional driver calls, which fail as `unsupported` unless a driver overrides them. */
import type { Duplex } from 'node:stream';
import { unsupported } from './capabilities.ts';
import type {
  DeviceLayout,
  Diagnostics,
  GuestDisk,
  GuestPort,
  GuestSpec,
  TransferOptions,
} from './driver.ts';

export class PartialDriver {
  async pause(_id: string): Promise<void> {
    throw unsupported('pause');
  }

  async resume(_id: string): Promise<void> {
    throw unsupported('pause');
  }

  async suspend(_id: string, _signal: AbortSignal): Promise<void> {
    throw unsupported('suspend');
  }

  async wake(_spec: GuestSpec, _signal: AbortSignal): Promise<void> {
    throw unsupported('suspend');
  }

  async places(_id: string): Promise<DeviceLayout> {
    throw unsupported('liveMigrate');
  }

  async receive(_spec: GuestSpec, _before: { readonly console: Buffer }): Promise<Duplex> {
    throw unsupported('liveMigrate');
  }

  async received(_id: string, _signal: AbortSignal): Promise<void> {
    throw unsupported('liveMigrate');
  }

  async send(_id: string, _to: Duplex, _sending: TransferOptions): Promise<void> {
    throw unsupported('liveMigrate');
  }

  async hasGone(_id: string): Promise<boolean> {
    throw unsupported('liveMigrate');
  }

  async plugDisk(_id: string, _disk: GuestDisk): Promise<void> {
    throw unsupported('attachVolume');
  }

  async unplugDisk(_id: string, _diskId: string, _signal: AbortSignal): Promise<void> {
    throw unsupported('attachVolume');
  }

  async resizeDisk(_id: string, _diskId: string, _sizeBytes: number): Promise<void> {
    throw unsupported('attachVolume');
  }

  async mirrorDisk(_id: string, _other: GuestDisk, _copying: TransferOptions): Promise<void> {
    throw unsupported('swapVolume');
  }

  async pivotDisk(_id: string, _other: GuestDisk): Promise<void> {
    throw unsupported('swapVolume');
  }

  async unmirrorDisk(_id: string, _diskId: string): Promise<void> {
    throw unsupported('swapVolume');
  }

  async plugPort(_id: string, _port: GuestPort): Promise<void> {
    throw unsupported('attachInterface');
  }

  async unplugPort(_id: string, _portId: string, _signal: AbortSignal): Promise<void> {
    throw unsupported('attachInterface');
  }

  async consoleLog(_id: string, _bytesMax: number): Promise<Buffer> {
    throw unsupported('consoleLog');
  }

  async diagnostics(_id: string): Promise<Diagnostics> {
    throw unsupported('diagnostics');
  }

  async setPassword(_id: string, _user: string, _password: string): Promise<void> {
    throw unsupported('setPassword');
  }

  async interrupt(_id: string): Promise<void> {
    throw unsupported('crashDump');
  }

  async open(_id: string, what: 'screen' | 'serial'): Promise<Duplex> {
    throw unsupported(what);
  }

  async uefiVariables(_id: string): Promise<Buffer | undefined> {
    return undefined;
  }

  /** Snapshots of a guest that cannot be frozen are crash-consistent. */
  async freeze(_id: string): Promise<boolean> {
    return false;
  }

  async thaw(_id: string): Promise<void> {}
}
