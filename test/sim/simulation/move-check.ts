/** Checks that new primaries have their rows as a move completes, before repair can hide it. */

import { isFailure } from '#common';
import { KeyHasher } from '#quorum';
import type { Ring } from '#ring';
import { compareVersions, type RowKey, type Version } from '#wire';
import { salt } from './api-node.ts';
import type { CheckParts } from './checks.ts';
import type { Register } from './registers.ts';

export type MoveCheckParts = Pick<CheckParts, 'machines' | 'registers' | 'report'>;

export class MoveCheck {
  private readonly parts: MoveCheckParts;
  private readonly hasher = new KeyHasher(salt);
  private ring: Ring | undefined;
  private touched = new Map<Register, number>();

  constructor(parts: MoveCheckParts) {
    this.parts = parts;
  }

  /** Call before partitions start to move. */
  begin(ring: Ring): void {
    this.ring = ring;
    this.touched = new Map(this.parts.registers.map((one) => [one, one.changes]));
  }

  /** Call when `ring` has become the only ring. */
  async end(ring: Ring): Promise<void> {
    const { ring: before, touched } = this;
    this.begin(ring);
    if (before === undefined) return;
    for (const [register, changes] of touched) {
      const hash = this.hasher.ofPartition('object', register.partition);
      const partition = ring.partitionOf(hash);
      const old = before.primaries(before.partitionOf(hash)).map(({ id }) => id);
      const now = ring.primaries(partition).map(({ id }) => id);
      const key = { ...register.ref, hash };
      const newest = await this.newestOn([...new Set([...old, ...now])], key);
      for (const id of now.filter((one) => !old.includes(one))) {
        const held = await this.versionOn(id, key);
        if (newest === undefined || held === 'unknown' || register.changes !== changes) continue;
        if (!register.isQuiet) continue;
        if (held === undefined || compareVersions(held, newest) < 0)
          this.parts.report(`m${id} owns ${register.name} before it was given it`);
      }
    }
  }

  private async newestOn(devices: readonly number[], key: RowKey): Promise<Version | undefined> {
    let newest: Version | undefined;
    for (const id of devices) {
      const held = await this.versionOn(id, key);
      if (held === undefined || held === 'unknown') continue;
      if (newest === undefined || compareVersions(held, newest) > 0) newest = held;
    }
    return newest;
  }

  /** `unknown` if the device is off, faulty or refilling. */
  private async versionOn(id: number, key: RowKey): Promise<Version | 'unknown' | undefined> {
    try {
      const store = this.parts.machines.get(id)?.store;
      return store === undefined ? 'unknown' : (await store.readRow(key, { body: false }))?.version;
    } catch (error) {
      if (!isFailure(error)) throw error;
      return 'unknown';
    }
  }
}
