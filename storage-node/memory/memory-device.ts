/** An in-memory device with the same behavior as the disk store, for tests and simulations. */
import {
  type AcceptOutcome,
  type Aggregate,
  type BlobInfo,
  type BlobKey,
  type BlobListRequest,
  type BlobWriteOptions,
  type BlobWriter,
  type DeviceScanReply,
  type DeviceScanRequest,
  type DeviceService,
  type DeviceState,
  type DeviceStatus,
  type Fence,
  type PrepareOutcome,
  purgeFenceScope,
  type Row,
  type RowKey,
  type RowParts,
  type RowWrite,
  referenceFenceScope,
  type ScanPage,
  type ScanRequest,
  type Version,
} from '#wire';
import { AcceptHistory } from '../accept-history.ts';
import {
  checkBlobKey,
  checkBlobLength,
  checkBlobList,
  checkBlobRead,
  checkBlobWrite,
  checkFence,
  checkPartition,
  checkRowKey,
  checkRowWrite,
  checkScan,
  checkVersion,
  totalLength,
} from '../checks.ts';
import { checkDeviceScan } from '../device-scan.ts';
import {
  blobMissing,
  referenceLate,
  refilling,
  refusalOf,
  rowCorrupt,
  rowFenced,
} from '../failures.ts';
import {
  decideAccept,
  decidePrepare,
  purgeFenceConflict,
  type RegisterState,
} from '../register.ts';
import { storageNodeSettings } from '../settings.ts';
import { classOfBlob, classOfRow, isAdmitted, type WriteClass } from '../space/reserve.ts';
import { MemoryBlobs, MemoryBlobWriter } from './memory-blobs.ts';
import { MemoryRows, withoutBody } from './memory-rows.ts';
import { scanMemoryDevice } from './scan-memory-device.ts';

export interface MemoryDevice extends DeviceService {
  /** Simulates a device state. A full device has exactly `reserveBytes` left. */
  setState(state: DeviceState, reserveBytes?: number): void;
  /** Corrupts the row, as a flipped bit would. False if the row does not exist. */
  damageRow(key: RowKey): boolean;
  damageBlob(key: BlobKey): void;
  /** Simulates the detection of lost data. The stored rows and blobs are kept. */
  beginRefill(): void;
  /** Simulates a restart, which loses only the history of accepts. */
  restart(): void;
}

export function createMemoryDevice(options: { readonly refilling?: boolean } = {}): MemoryDevice {
  return new Device(options.refilling === true);
}

class Device implements MemoryDevice {
  private readonly rows = new MemoryRows();
  private readonly blobs = new MemoryBlobs();
  private state: DeviceState = 'ok';
  private refilling: boolean;
  private lacksFragments = false;
  /** Used only while the device is full. */
  private space = { leftBytes: 0, reserveBytes: 0 };

  constructor(isRefilling: boolean) {
    this.refilling = isRefilling;
  }

  setState(
    state: DeviceState,
    reserveBytes: number = storageNodeSettings.reserveBytes.default,
  ): void {
    this.state = state;
    this.space = { leftBytes: reserveBytes, reserveBytes };
  }

  damageRow(key: RowKey): boolean {
    const register = this.rows.find(key);
    if (register?.row === undefined) return false;
    this.rows.setCorrupt(register, true);
    return true;
  }

  damageBlob(key: BlobKey): void {
    this.blobs.damage(key);
  }

  beginRefill(): void {
    this.refilling = true;
  }

  restart(): void {
    this.rows.history = new AcceptHistory();
  }

  private checkReadable(): void {
    if (this.state === 'failed' || this.state === 'closed') throw refusalOf(this.state);
  }

  private checkNotRefilling(): void {
    if (this.refilling) throw refilling();
  }

  private admit(bytes: number, writeClass: WriteClass): void {
    this.space = this.spaceAfter(bytes, writeClass);
  }

  private spaceAfter(bytes: number, writeClass: WriteClass) {
    if (this.state === 'ok') return this.space;
    const after = { ...this.space, leftBytes: this.space.leftBytes - bytes };
    if (this.state !== 'full' || !isAdmitted(writeClass, after)) throw refusalOf(this.state);
    return after;
  }

  async readRow(key: RowKey, want: RowParts): Promise<Row | undefined> {
    checkRowKey(key);
    this.checkReadable();
    this.checkNotRefilling();
    this.checkRowFence(key.fence);
    const register = this.rows.find(key);
    if (register?.row === undefined) return undefined;
    if (register.corrupt) throw rowCorrupt(key, 'damaged');
    const row = want.body ? register.row : withoutBody(register.row);
    const { historySince } = want;
    return historySince === undefined ? row : this.rows.history.addTo(key, row, historySince);
  }

  async acceptRow(write: RowWrite): Promise<AcceptOutcome> {
    checkRowWrite(write);
    if (write.expected !== undefined) this.checkNotRefilling();
    this.admit(write.meta.length + write.body.length, classOfRow(write, this.sizeOf(write.key)));
    this.checkRowFence(write.key.fence);
    if ((write.heldSinceUs ?? Infinity) < this.blobs.fenceOf(referenceFenceScope))
      throw referenceLate();
    const register = this.rows.ensure(write.key);
    const state = { accepted: register.row?.version, promised: register.promised };
    const by = write.copied === true ? undefined : this.forgottenBefore(state, write.version);
    if (by !== undefined) return { outcome: 'superseded', by };
    const decision = decideAccept(state, write.version, write.expected);
    if (decision.decision === 'superseded') return { outcome: 'superseded', by: decision.by };
    const previous = register.row === undefined ? undefined : withoutBody(register.row);
    const promised = register.promised;
    if (!this.refilling) this.rows.history.note(write, state.accepted);
    if (decision.decision === 'write') this.rows.replace(write.key, register, write);
    else if (register.corrupt) {
      this.rows.replace(write.key, register, write);
      register.promised = promised;
    }
    return { outcome: 'ok', previous, ...(this.refilling ? { refilling: true } : {}) };
  }

  private checkRowFence(fence: Fence | undefined): void {
    if (fence === undefined) return;
    const inForce = this.blobs.fenceOf(fence.scope);
    if (fence.epoch < inForce) throw rowFenced(fence, inForce);
  }

  private forgottenBefore(state: RegisterState, version: Version): Version | undefined {
    return purgeFenceConflict(state, version, this.blobs.fenceOf(purgeFenceScope));
  }

  private sizeOf(key: RowKey): number | undefined {
    const row = this.rows.find(key)?.row;
    return row === undefined || row.deleted ? undefined : row.meta.length + row.bodyLength;
  }

  async prepareRow(key: RowKey, ballot: Version): Promise<PrepareOutcome> {
    checkRowKey(key);
    checkVersion(ballot);
    this.admit(0, 'deletion');
    this.checkNotRefilling();
    this.checkRowFence(key.fence);
    const register = this.rows.ensure(key);
    if (register.corrupt) throw rowCorrupt(key, 'damaged');
    const state = { accepted: register.row?.version, promised: register.promised };
    const by = this.forgottenBefore(state, ballot) ?? decidePrepare(state, ballot);
    if (by !== undefined) return { outcome: 'superseded', by };
    register.promised = ballot;
    return { outcome: 'promised', row: register.row };
  }

  async scanRows(request: ScanRequest): Promise<ScanPage> {
    checkScan(request);
    this.checkReadable();
    this.checkNotRefilling();
    this.checkRowFence(request.fence);
    return this.rows.scan(request);
  }

  async aggregate(
    table: string,
    partition: string,
    hash: number,
    fence?: Fence,
  ): Promise<Aggregate> {
    checkPartition(table, partition, hash);
    this.checkReadable();
    this.checkNotRefilling();
    this.checkRowFence(fence);
    return this.rows.aggregate(table, partition);
  }

  async putBlob(key: BlobKey, chunks: readonly Buffer[], options: BlobWriteOptions): Promise<void> {
    checkBlobWrite(key, options);
    checkBlobLength(totalLength(chunks));
    this.admit(totalLength(chunks), classOfBlob(options));
    if (options.fence !== undefined) this.checkNotRefilling();
    this.blobs.put(key, Buffer.concat(chunks), options);
  }

  async openBlob(key: BlobKey, options: BlobWriteOptions): Promise<BlobWriter> {
    checkBlobWrite(key, options);
    this.spaceAfter(options.lengthHint ?? 0, classOfBlob(options));
    if (options.fence !== undefined) this.checkNotRefilling();
    this.blobs.checkFence(options);
    return new MemoryBlobWriter((content) => {
      this.admit(content.length, classOfBlob(options));
      this.blobs.put(key, content, options);
    });
  }

  async readBlob(key: BlobKey, offset: number, length: number): Promise<Buffer> {
    checkBlobRead(key, offset, length);
    this.checkReadable();
    if (this.blobs.stat(key) === undefined) {
      this.checkNotRefilling();
      throw blobMissing(key);
    }
    return this.blobs.get(key).subarray(offset, offset + length);
  }

  async statBlob(key: BlobKey): Promise<BlobInfo | undefined> {
    checkBlobKey(key);
    this.checkReadable();
    const info = this.blobs.stat(key);
    if (info === undefined) this.checkNotRefilling();
    return info;
  }

  async deleteBlob(key: BlobKey): Promise<void> {
    checkBlobKey(key);
    this.admit(0, 'deletion');
    const leftBytes = this.space.leftBytes + (this.blobs.stat(key)?.length ?? 0);
    this.space.leftBytes = Math.min(leftBytes, this.space.reserveBytes);
    this.blobs.delete(key);
  }

  async listBlobs(request: BlobListRequest): Promise<readonly BlobInfo[]> {
    checkBlobList(request);
    this.checkReadable();
    return this.blobs.list(request);
  }

  async raiseFence(fence: Fence): Promise<number> {
    checkFence(fence);
    this.admit(0, 'deletion');
    return this.blobs.raiseFence(fence.scope, fence.epoch);
  }

  async status(): Promise<DeviceStatus> {
    const usedBytes = this.blobs.bytes;
    const healed = this.rows.healed + this.blobs.healed;
    return {
      state: this.state,
      totalBytes: 2 ** 40,
      freeBytes: 2 ** 40 - usedBytes,
      usedBytes,
      deadBytes: 0,
      rows: this.rows.rows,
      blobs: this.blobs.count,
      quarantined: this.rows.quarantined + this.blobs.quarantined,
      ...(healed > 0 ? { healed } : {}),
      ...(this.refilling ? { refilling: true } : {}),
      ...(this.lacksFragments ? { lacksFragments: true } : {}),
    };
  }

  async survey(request: DeviceScanRequest): Promise<DeviceScanReply> {
    checkDeviceScan(request);
    this.checkReadable();
    if (request.what === 'refilled') {
      this.lacksFragments ||= this.refilling;
      this.refilling = false;
    }
    if (request.what === 'rebuilt') this.lacksFragments = false;
    if (request.what === 'feed') this.checkNotRefilling();
    return scanMemoryDevice(this.rows, this.blobs, request);
  }
}
