/** A worker's proxy for a device, which rejects requests while it is held or not open. */
import type { Failure } from '#common';
import type { DeviceService } from '#wire';
import { held } from '../failures.ts';

const unheld = Symbol('reads that pass the hold');
type Reads = Pick<
  DeviceService,
  'readRow' | 'scanRows' | 'aggregate' | 'readBlob' | 'statBlob' | 'listBlobs' | 'survey'
>;

/**
 * A member without witnesses holds its devices, and must still say what a recovery would keep.
 * Reads through the returned device may be outdated, so they must reach no client. Writes still
 * obey the hold.
 */
export function readingWhileHeld(device: DeviceService & { [unheld]?: Reads }): DeviceService {
  const reads = device[unheld];
  return reads === undefined ? device : { ...device, ...reads };
}

export class DeviceView {
  /** Always the same object. */
  readonly service: DeviceService & { readonly [unheld]: Reads };
  /** Called once, at the next write. */
  onWrite: (() => void) | undefined;
  private open: DeviceService | undefined;
  /** The same as `open`, unless the device is held. */
  private served: DeviceService | undefined;
  private isHeld = false;
  private refusal: Failure;

  /** `explain` rejects with the reason for the refusal, in more detail. */
  constructor(refusal: Failure, explain: () => Promise<never>) {
    this.refusal = refusal;
    const refuse = () => Promise.reject(this.open === undefined ? this.refusal : held());
    this.service = {
      [unheld]: {
        readRow: (key, want) => this.open?.readRow(key, want) ?? refuse(),
        scanRows: (request) => this.open?.scanRows(request) ?? refuse(),
        aggregate: (...request) => this.open?.aggregate(...request) ?? refuse(),
        readBlob: (key, offset, length) => this.open?.readBlob(key, offset, length) ?? refuse(),
        statBlob: (key) => this.open?.statBlob(key) ?? refuse(),
        listBlobs: (request) => this.open?.listBlobs(request) ?? refuse(),
        survey: (request) => {
          const isRead = request.what === 'partitions' || request.what === 'quarantined';
          return (isRead ? this.open : this.served)?.survey(request) ?? refuse();
        },
      },
      readRow: (key, want) => this.served?.readRow(key, want) ?? refuse(),
      acceptRow: (write) => this.toWrite()?.acceptRow(write) ?? refuse(),
      prepareRow: (key, ballot) => this.toWrite()?.prepareRow(key, ballot) ?? refuse(),
      scanRows: (request) => this.served?.scanRows(request) ?? refuse(),
      aggregate: (table, partition, hash, fence) =>
        this.served?.aggregate(table, partition, hash, fence) ?? refuse(),
      putBlob: (key, chunks, options) => this.toWrite()?.putBlob(key, chunks, options) ?? refuse(),
      openBlob: (key, options) => this.toWrite()?.openBlob(key, options) ?? refuse(),
      readBlob: (key, offset, length) => this.served?.readBlob(key, offset, length) ?? refuse(),
      readBlobNow: (key, offset, length) => this.served?.readBlobNow?.(key, offset, length),
      statBlob: (key) => this.served?.statBlob(key) ?? refuse(),
      deleteBlob: (key) => this.served?.deleteBlob(key) ?? refuse(),
      listBlobs: (request) => this.served?.listBlobs(request) ?? refuse(),
      raiseFence: (fence) => this.toWrite()?.raiseFence(fence) ?? refuse(),
      // Only the operator can end the refill of a held device, by accepting a loss.
      survey: (request) =>
        (request.what === 'refilled' ? this.open : this.served)?.survey(request) ?? refuse(),
      status: () => this.open?.status() ?? explain(),
    };
  }

  serve(device: DeviceService): void {
    this.open = device;
    this.hold(this.isHeld);
  }

  /** A device that is held reports its status, and serves no data. */
  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.served = isHeld ? undefined : this.open;
  }

  refuse(refusal: Failure): void {
    this.open = undefined;
    this.served = undefined;
    this.refusal = refusal;
  }

  private toWrite(): DeviceService | undefined {
    const { onWrite } = this;
    this.onWrite = undefined;
    onWrite?.();
    return this.served;
  }
}
