import {
  Epochs,
  type RaisedFence,
  type RowRef,
  type RowValue,
  type StoredRow,
  type Tables,
} from '#quorum';
import type { Fence } from '#wire';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { fenceTable, objectTable, uploadTable, versionTable } from '../rows/tables.ts';
import { decodeShardRow, partitionsOf, shardMapRef, unshardedMap } from '../shards/shard-map.ts';

interface Slot {
  fence: Fence;
  /** The `tick` at which the fence's epoch was learned. */
  learnedAt: number;
  reading: Promise<void> | undefined;
  readonly writes: Epochs;
}

export class ContainerFences {
  /**
   * Rises whenever an epoch is learned. Callers note the tick before a row is requested for a
   * cache.
   */
  tick = 0;
  private readonly tables: Tables;
  private readonly slots = new Map<string, Slot>();

  constructor(tables: Tables) {
    this.tables = tables;
  }

  /** Assumes epoch 0 until a device refuses it, so a fence that was never raised costs no read. */
  of(id: string): Fence {
    return this.slotOf(id).fence;
  }

  hasRisen(id: string, sinceTick: number): boolean {
    return this.tick > sinceTick && this.slotOf(id).learnedAt > sinceTick;
  }

  learn(id: string, epoch: number): void {
    const slot = this.slotOf(id);
    if (epoch <= slot.fence.epoch) return;
    this.tick += 1;
    slot.fence = { scope: slot.fence.scope, epoch };
    slot.learnedAt = this.tick;
  }

  async read(id: string): Promise<void> {
    this.learn(id, decodeCounter(await this.tables.get(counterRef(this.of(id)))));
  }

  /** Step 3. Requests that are refused together share one read. */
  async catchUp(id: string, refused: Fence, epochInForce: number): Promise<void> {
    const slot = this.slotOf(id);
    if (slot.fence.epoch > refused.epoch) return;
    slot.reading ??= this.read(id).finally(() => {
      slot.reading = undefined;
    });
    await slot.reading;
    if (slot.fence.epoch < epochInForce) await this.restore(id, epochInForce);
  }

  /**
   * Devices enforce only epochs that were stored, so this writes only after an accepted loss has
   * taken the counter. Otherwise devices would refuse the fence's containers for ever.
   */
  private async restore(id: string, epoch: number): Promise<void> {
    const atLeast = (present: StoredRow | undefined) =>
      decodeCounter(present) < epoch ? encodeCounter(epoch) : 'keep';
    await this.tables.update(counterRef(this.of(id)), atLeast, { frees: true });
    await this.read(id);
  }

  /** Runs a write of a row, for which `drain` waits. */
  writing<T>(id: string, write: () => Promise<T>): Promise<T> {
    return this.slotOf(id).writes.within(write);
  }

  /** Waits for the writes in flight under this fence. Later writes carry the epoch known now. */
  drain(id: string): Promise<void> {
    return this.slotOf(id).writes.next();
  }

  /**
   * Step 2. Works on full devices, since deleting a container needs it. `announce` runs when the
   * epoch is stored and no device enforces it yet.
   */
  async raise(id: string, announce?: (epoch: number) => Promise<unknown>): Promise<RaisedFence> {
    const { tables } = this;
    let epoch = 0;
    const increment = (present: StoredRow | undefined) => {
      epoch = decodeCounter(present) + 1;
      return encodeCounter(epoch);
    };
    const counter = counterRef(this.of(id));
    await retryUnknownOutcome(() => tables.update(counter, increment, { frees: true }));
    this.learn(id, epoch);
    await announce?.(epoch);
    // A move that begins after this read raises a higher fence on its new shards.
    const row = await tables.get(shardMapRef(id));
    const { now, move } = row === undefined ? unshardedMap : decodeShardRow(row).map;
    const shards = [...partitionsOf(id, now), ...(move ? partitionsOf(id, move.to) : [])];
    return await tables.raiseFence({ scope: counter.partition, epoch }, [
      { table: uploadTable, partition: id },
      ...shards.flatMap((partition) =>
        [objectTable, versionTable].map((table) => ({ table, partition })),
      ),
    ]);
  }

  private slotOf(id: string): Slot {
    const prefix = id.slice(0, 2);
    let slot = this.slots.get(prefix);
    if (slot === undefined) {
      const fence = { scope: `c/${prefix}`, epoch: 0 };
      slot = { fence, learnedAt: 0, reading: undefined, writes: new Epochs() };
      this.slots.set(prefix, slot);
    }
    return slot;
  }
}

function counterRef({ scope }: Fence): RowRef {
  return { table: fenceTable, partition: scope, sort: '' };
}

export function encodeCounter(epoch: number): RowValue {
  return jsonRowValue('f', { epoch });
}

export function decodeCounter(row: StoredRow | undefined): number {
  return row === undefined ? 0 : new JsonRow('f', row.meta).number('epoch');
}
