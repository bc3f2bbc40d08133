/** Implements `Tables` with quorums of replicas. */
import { Failure, KeyedLocks, type ThreadCalls } from '#common';
import {
  epochOf,
  type Fence,
  type Row,
  type RowOwnerService,
  type ScanRequest,
  scanRowsMax,
  type Version,
} from '#wire';
import type { Core } from '../core.ts';
import { offeredOwner } from '../owners/offered-owner.ts';
import { RowOwner } from '../owners/row-owner.ts';
import { moveRows } from '../spread/move-rows.ts';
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
import { inSliceWorkers, type LocalRows } from '../threads/slice-workers.ts';
import { Disputes } from './disputes.ts';
import { checkPartition, readUnlessHandedOff } from './handed-off-rows.ts';
import { listRows } from './listing.ts';
import { QuorumScan } from './quorum-scan.ts';
import { raiseRowFence } from './row-fences.ts';
import { keyOf, liveRow, nameOf } from './row-key.ts';
import { RowReader } from './row-reader.ts';
import { RowRegister } from './row-register.ts';
import { RowRepair } from './row-repair.ts';
import { RowWriter } from './row-writer.ts';
import { Totals } from './totals.ts';

export class ReplicatedTables implements Tables {
  readonly repair: RowRepair;
  /** Runs the attempts that other machines hand to this process. */
  readonly owner: RowOwnerService;
  private readonly rows: LocalRows;
  private readonly core: Core;
  private readonly register: RowRegister;
  private readonly writer: RowWriter;
  private readonly scan: QuorumScan;
  private readonly disputes: Disputes;
  private readonly counts: Totals;
  private readonly locks: KeyedLocks;
  private readonly mover: RowMover;

  constructor(core: Core, threads?: ThreadCalls) {
    this.core = core;
    const repair = new RowRepair(core);
    const register = new RowRegister(core);
    const reader = new RowReader(core, register, repair);
    const owner = new RowOwner({ core, register });
    const own: LocalRows = {
      readRow: (key, body) => core.epochs.within(() => reader.read(key, body)),
      writeRow: (attempt) => owner.writeRow(attempt),
    };
    const rows = threads === undefined ? own : inSliceWorkers(own, threads);
    [this.repair, this.register, this.rows] = [repair, register, rows];
    // All workers may pass their attempts to the same owner.
    this.owner = offeredOwner(rows, () => core.settings.inFlightMax / 4 / (threads?.running ?? 1));
    const parts = { core, register, reader, repair };
    this.writer = new RowWriter({ ...parts, owner: rows, read: rows.readRow });
    this.scan = new QuorumScan(core, reader, repair);
    this.disputes = new Disputes(core.clock);
    this.counts = new Totals(core, (request) => this.scan.page(request));
    this.locks = new KeyedLocks(core.settings.updatesWaitingMax);
    this.mover = new RowMover({ ...parts, writer: this.writer, locks: this.locks });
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
    if (ref.passage === undefined) return this.rows.readRow(keyOf(this.core.hasher, ref), body);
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
    return this.writer.update(keyOf(this.core.hasher, ref), change, options);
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
}
