/** Implements `Tables` with quorums of replicas. */
import { Failure, KeyedLocks } from '#common';
import {
  epochOf,
  type Fence,
  type Row,
  type RowKey,
  type ScanRequest,
  scanRowsMax,
  type Version,
} from '#wire';
import type { Core } from '../core.ts';
import { moveRows } from '../spread/move-rows.ts';
import { isMoved, rowMoved } from '../spread/moved-mark.ts';
import { type MovingRowKeys, RowMover } from '../spread/row-mover.ts';
import { scanShards } from '../spread/scan-shards.ts';
import type {
  GetOptions,
  ListPage,
  ListRequest,
  MovedRowsPage,
  MoveRowsRequest,
  PartitionTotals,
  PutAtOptions,
  RaisedFence,
  RowChange,
  RowLookup,
  RowMove,
  RowRef,
  RowValue,
  StoredRow,
  Tables,
  UpdateOptions,
  UpdateOutcome,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import { Disputes } from './disputes.ts';
import { checkPartition, readUnlessHandedOff } from './handed-off-rows.ts';
import { listRows } from './listing.ts';
import { QuorumScan } from './quorum-scan.ts';
import { raiseRowFence } from './row-fences.ts';
import { keyOf, liveRow, nameOf } from './row-key.ts';
import { RowReader } from './row-reader.ts';
import { decide, RowRegister } from './row-register.ts';
import { RowRepair } from './row-repair.ts';
import { RowWriter } from './row-writer.ts';
import { Totals } from './totals.ts';

export class ReplicatedTables implements Tables {
  readonly repair: RowRepair;
  private readonly core: Core;
  private readonly register: RowRegister;
  private readonly reader: RowReader;
  private readonly writer: RowWriter;
  private readonly scan: QuorumScan;
  private readonly disputes: Disputes;
  private readonly counts: Totals;
  private readonly locks: KeyedLocks;
  private readonly mover: RowMover;

  constructor(core: Core) {
    this.core = core;
    this.repair = new RowRepair(core);
    this.register = new RowRegister(core);
    this.reader = new RowReader(core, this.register, this.repair);
    this.writer = new RowWriter(core, this.register);
    this.scan = new QuorumScan(core, this.reader, this.repair);
    this.disputes = new Disputes(core.clock);
    this.counts = new Totals(core, (request) => this.scan.page(request));
    this.locks = new KeyedLocks(core.settings.updatesWaitingMax);
    const { register, reader, writer, locks } = this;
    this.mover = new RowMover({
      core,
      register,
      reader,
      writer,
      locks,
      change: (key, change, options) => this.change(key, change, options),
    });
  }

  async get(ref: RowRef, want?: GetOptions): Promise<StoredRow | undefined> {
    const read = () => this.newest(ref, want?.body === true);
    if (want?.checksHandoffs !== true) return liveRow(await read());
    const way = ref.passage && this.wayOf(ref, ref.passage);
    const keys = way ? [way.from, way.to] : [keyOf(this.core.hasher, ref)];
    return liveRow(await readUnlessHandedOff(this.core, keys, read));
  }

  async lookUp(ref: RowRef, want?: { readonly body?: boolean }): Promise<RowLookup> {
    const newest = await this.newest(ref, want?.body === true);
    const row = liveRow(newest);
    return { row, deletedAs: row === undefined ? newest?.version : undefined };
  }

  private newest(ref: RowRef, body: boolean): Promise<Row | undefined> {
    if (ref.passage === undefined) return this.read(keyOf(this.core.hasher, ref), body);
    const way = this.wayOf(ref, ref.passage);
    return this.core.epochs.within(() => this.mover.read(way, body));
  }

  put(ref: RowRef, value: RowValue, options?: WriteOptions): Promise<WriteOutcome> {
    return this.write(ref, value, options);
  }

  delete(ref: RowRef, options?: WriteOptions): Promise<WriteOutcome> {
    return this.write(ref, undefined, options);
  }

  async putAt(ref: RowRef, value: RowValue | undefined, options: PutAtOptions): Promise<boolean> {
    if (ref.passage !== undefined) return false;
    const key = keyOf(this.core.hasher, ref);
    return await this.core.epochs.within(() => this.writer.writeAt(key, value, options));
  }

  private write(
    ref: RowRef,
    value: RowValue | undefined,
    options: WriteOptions | undefined,
  ): Promise<WriteOutcome> {
    if (ref.passage === undefined) {
      const key = keyOf(this.core.hasher, ref);
      return this.core.epochs.within(() => this.writer.write(key, value, options));
    }
    const way = this.wayOf(ref, ref.passage);
    return this.core.epochs.within(() => this.mover.write(way, value, options));
  }

  async update(
    ref: RowRef,
    change: RowChange,
    options: UpdateOptions = {},
  ): Promise<UpdateOutcome> {
    if (ref.passage !== undefined) {
      const way = this.wayOf(ref, ref.passage);
      return this.core.epochs.within(() => this.mover.update(way, change, options));
    }
    const key = keyOf(this.core.hasher, ref);
    return this.locks.within(nameOf(key), () => this.change(key, change, options));
  }

  /** Reads first, so that an update that changes nothing needs no ballot. */
  private async change(
    key: RowKey,
    change: RowChange,
    options: UpdateOptions,
  ): Promise<UpdateOutcome> {
    const { body = false, wasRead = false } = options;
    const write = () => this.core.epochs.within(() => this.register.update(key, change, options));
    if (wasRead || options.resume !== undefined) return write();
    const present = await this.read(key, body);
    if (isMoved(present)) throw rowMoved(key);
    const previous = liveRow(present);
    const decided = decide(change, present);
    if (decided.error !== undefined) throw decided.error.thrown;
    if (decided.value === 'keep') return { version: previous?.version, changed: false, previous };
    return write();
  }

  async renew(ref: RowRef & { readonly above?: Version }, held: Row): Promise<void> {
    const { above = held.version } = ref;
    const key = keyOf(this.core.hasher, { ...ref, epoch: epochOf(above) });
    this.core.versions.observe(key, above);
    await this.locks.within(nameOf(key), () =>
      this.core.epochs.within(() => this.register.renew(key, held)),
    );
  }

  async list(request: ListRequest): Promise<ListPage> {
    const { limit, table, partition } = request;
    if (!Number.isInteger(limit) || limit < 1 || limit > scanRowsMax) {
      const message = 'The listing limit is out of range. Use 1 to limitMax';
      throw new Failure('invalid', 'bad-limit', message, {
        facts: { limit, limitMax: scanRowsMax },
      });
    }
    const hash = this.core.hasher.ofPartition(table, partition);
    const { epochs, hasher } = this.core;
    const { spread } = request;
    const scan = async (one: ScanRequest) => {
      const page = await this.disputes.page(one, (sent) =>
        epochs.within(() => this.scan.page(sent)),
      );
      // While rows move, a tombstone in one shard may hide an older copy in another.
      return page.isEmpty && spread?.leaving === undefined ? { rows: [], more: false } : page;
    };
    if (spread === undefined) return listRows(scan, hash, request);
    const read: RowMover['read'] = (way, body) => epochs.within(() => this.mover.read(way, body));
    return listRows((one) => scanShards({ scan, hasher, read }, spread, one), hash, request);
  }

  async carry(request: MoveRowsRequest): Promise<MovedRowsPage> {
    const { epochs, hasher } = this.core;
    const scan = (one: ScanRequest) => this.scan.page(one);
    const parts = { scan, hasher, read: this.mover.read.bind(this.mover) };
    const spread = { partitions: request.leaving };
    return epochs.within(() =>
      moveRows((one) => scanShards(parts, spread, one), this.core, this.mover, request),
    );
  }

  async totals(table: string, partition: string, fence?: Fence): Promise<PartitionTotals> {
    const hash = this.core.hasher.ofPartition(table, partition);
    return this.core.epochs.within(() => this.counts.of({ table, partition, hash, fence }));
  }

  checkHandoffs(table: string, partition: string, fence?: Fence): Promise<void> {
    const { core, scan } = this;
    const hash = core.hasher.ofPartition(table, partition);
    const key = { table, partition, hash, fence, limit: 1_000 };
    return checkPartition(core, key, (one) => core.epochs.within(() => scan.page(one)));
  }

  raiseFence(
    fence: Fence,
    over: readonly Pick<RowRef, 'table' | 'partition'>[],
  ): Promise<RaisedFence> {
    const { epochs, hasher } = this.core;
    const hashes = over.map(({ table, partition }) => hasher.ofPartition(table, partition));
    return epochs.within(() => raiseRowFence(this.core, fence, hashes));
  }

  private wayOf(ref: RowRef, { to, step, epoch }: RowMove): MovingRowKeys {
    const { hasher } = this.core;
    return { from: keyOf(hasher, ref), to: keyOf(hasher, { ...ref, partition: to, epoch }), step };
  }

  private read(key: RowKey, body: boolean): Promise<Row | undefined> {
    return this.core.epochs.within(() => this.reader.read(key, body));
  }
}
