/**
 * Compares this member's disks with the cluster record, and keeps a copy of the record on each
 * disk.
 */

import { Failure, KeyedLocks, type Random, repeatPoll } from '#common';
import { isHung } from '#common/system/unless-hung';
import { findDisk } from '../../disks/disk-identity.ts';
import { deleteMountRecord } from '../../disks/expected-mounts.ts';
import type { OwnDevices } from '../../disks/own-devices.ts';
import { RecordCopies } from '../../disks/record-copies.ts';
import type { ServiceSet } from '../../endpoints.ts';
import type { DataFolder } from '../../folder/data-folder.ts';
import { deviceName } from '../../folder/device-name.ts';
import { readDevicesInUse } from '../../folder/devices-in-use.ts';
import { linkedDevices, setLink, staleText } from '../../folder/link-device.ts';
import type { FolderKeys } from '../../keys/folder-keys.ts';
import { findOwner, isCurrentDisk } from '../../record/cluster-record.ts';
import type { MemberCore } from '../member-core.ts';
import { measureDevices } from '../member-storage.ts';

export interface MemberDisksParts {
  readonly core: MemberCore;
  readonly folder: DataFolder;
  readonly ownDevices: OwnDevices;
  readonly only: ServiceSet;
  readonly masterKeys: FolderKeys;
  readonly random: Random;
}

export class MemberDisks {
  private readonly parts: MemberDisksParts;
  private readonly copies: RecordCopies;
  /** The devices that the record has given to this member since its start. */
  private readonly owned = new Set<number>();
  private readonly locks = new KeyedLocks();

  constructor(parts: MemberDisksParts) {
    this.parts = parts;
    this.copies = new RecordCopies({ ...parts, log: parts.core.log });
  }

  start(opened: AsyncDisposableStack): void {
    const { clock, log, observers } = this.parts.core;
    const run = () => this.review();
    repeatPoll({ clock, log, observers, name: 'recording of disks', everyMs: 1_000, run }, opened);
  }

  /** Reads no disk while the record is right and has been copied. */
  review(): Promise<void> {
    return this.locks.within('', async () => {
      const { core, folder, only } = this.parts;
      const inUse = readDevicesInUse(folder);
      const marks = new Map<number, string>();
      for (const id of core.membership.local.keys()) {
        const mark = inUse.get(deviceName(id));
        if (mark !== undefined && (await this.isKept(id, mark))) marks.set(id, mark);
      }
      await this.report(marks);
      await this.copies.write({ only, state: core.record.state }, marks);
    });
  }

  /** Releases a disk that was replaced meanwhile, or has moved to another member. */
  private async isKept(id: number, mark: string): Promise<boolean> {
    const { core, folder, ownDevices } = this.parts;
    const owner = findOwner(core.record.value, id);
    if (owner === undefined) return false;
    const isCurrent = isCurrentDisk(core.record.value, { id, mark });
    if (owner.id === core.mesh.self.id) {
      this.owned.add(id);
      if (!isCurrent && ownDevices.isOpen(id)) {
        const stale = new Failure('conflict', 'older-disk', staleText(deviceName(id)));
        void ownDevices.close(id);
        ownDevices.noteFailedStart(id, stale);
      }
      return isCurrent;
    }
    const name = deviceName(id);
    if (isCurrent && (await this.holds(id))) return true;
    // A disk that was pulled may hang, but one that has just arrived is only slow.
    if (isCurrent && !this.owned.has(id) && isHung(folder.path('devices', name), folder.clock))
      return true;
    this.owned.delete(id);
    ownDevices.forget(id);
    if ([...linkedDevices(folder).values()].includes(folder.path('devices', name)))
      setLink(folder, name, undefined);
    await deleteMountRecord(folder, name);
    core.log.info({ device: name, member: owner.name }, 'a disk has moved to another member');
    return false;
  }

  private async report(marks: ReadonlyMap<number, string>): Promise<void> {
    const { core, folder } = this.parts;
    const recorded = new Map(core.entry?.devices.map(({ id, mark }) => [id, mark]));
    const released: number[] = [];
    for (const id of core.disks.claimed())
      if (recorded.has(id) && !(await this.holds(id))) released.push(id);
    const claimed: number[] = [];
    for (const [id, mark] of marks)
      if (recorded.get(id) !== mark && (await this.holds(id))) claimed.push(id);
    const sizes = claimed.length === 0 ? [] : await measureDevices(folder, [...marks.keys()]);
    const claims = sizes.flatMap((one) =>
      claimed.includes(one.id) ? { ...one, mark: marks.get(one.id) ?? '' } : [],
    );
    core.disks.note(core.mesh.self.name, { claims, released });
  }

  private async holds(id: number): Promise<boolean> {
    const { folder } = this.parts;
    return (await findDisk(folder, folder.path('devices', deviceName(id))))?.id === id;
  }
}
