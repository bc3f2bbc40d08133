/** Closes and reopens single devices of this process while the others serve. */

import { Failure, isFailure, type Logger, messageOf, systemCodeOf } from '#common';
import { absentDevice } from '#quorum';
import type { DeviceStore } from '#storage-node';
import type { DeviceService } from '#wire';
import { deviceName } from '../folder/device-name.ts';
import type { Membership } from '../membership.ts';

export interface OwnDevicesParts {
  /** By ring ID. The process closes these when it ends. */
  readonly devices: Map<number, OwnDevice>;
  readonly membership: Pick<Membership, 'addLocal' | 'removeLocal'>;
  readonly log: Logger;
  /** Adds the device to `devices`. */
  open(id: number): Promise<OwnDevice>;
}

/** Clients of this process notice a closed or reopened device with the next cluster map. */
export class OwnDevices {
  private readonly parts: OwnDevicesParts;
  private readonly closing = new Map<number, Promise<void>>();

  constructor(parts: OwnDevicesParts) {
    this.parts = parts;
  }

  /** Resolves when the device no longer uses its folder, which a hung disk can delay for ever. */
  close(id: number): Promise<void> {
    const { devices, membership, log } = this.parts;
    const device = devices.get(id);
    if (device === undefined) return this.closing.get(id) ?? Promise.resolve();
    devices.delete(id);
    const stopped = new Failure('unreachable', 'device-stopped', 'The device was stopped');
    membership.addLocal(id, absentDevice(stopped));
    // A broken disk cannot take a last checkpoint. Its files are closed nevertheless.
    const closed = device.close().catch((error: unknown) => {
      log.warn({ id }, `the device did not close cleanly: ${messageOf(error)}`);
    });
    this.closing.set(id, closed);
    return closed;
  }

  isOpen(id: number): boolean {
    return this.parts.devices.has(id);
  }

  /** The device belongs to another machine from now on. */
  forget(id: number): void {
    void this.close(id);
    this.parts.membership.removeLocal(id);
  }

  /** An empty folder is treated as a new disk. */
  async open(id: number): Promise<void> {
    try {
      this.parts.membership.addLocal(id, await this.parts.open(id));
    } catch (cause) {
      this.noteFailedStart(id, cause);
      if (isFailure(cause) || systemCodeOf(cause) === undefined) throw cause;
      const name = deviceName(id);
      const message = `Device ${name} did not open: ${messageOf(cause)}. Check its disk, then run \`pileus disk start ${name}\``;
      throw new Failure('unreachable', 'disk-error', message, { cause });
    }
    this.closing.delete(id);
  }

  /**
   * Otherwise `status` would call the device stopped, and advise the command that has just failed.
   */
  noteFailedStart(id: number, cause: unknown): void {
    const { devices, membership } = this.parts;
    if (devices.has(id)) return;
    const failed = new Failure('unreachable', 'disk-error', messageOf(cause), { cause });
    membership.addLocal(id, absentDevice(failed));
  }
}

/** A device of this process, which is closed when the process ends. */
export type OwnDevice = DeviceService & Pick<DeviceStore, 'close'>;
