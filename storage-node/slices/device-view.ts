/** A worker's proxy for a device, which rejects requests while the device is not open. */
import type { Failure } from '#common';
import type { DeviceService } from '#wire';

export class DeviceView {
  /** Always the same object. */
  readonly service: DeviceService;
  private open: DeviceService | undefined;
  private refusal: Failure;

  /** `explain` rejects with the reason for the refusal, in more detail. */
  constructor(refusal: Failure, explain: () => Promise<never>) {
    this.refusal = refusal;
    const refuse = () => Promise.reject(this.refusal);
    this.service = {
      readRow: (key, want) => this.open?.readRow(key, want) ?? refuse(),
      acceptRow: (write) => this.open?.acceptRow(write) ?? refuse(),
      prepareRow: (key, ballot) => this.open?.prepareRow(key, ballot) ?? refuse(),
      scanRows: (request) => this.open?.scanRows(request) ?? refuse(),
      aggregate: (table, partition, hash, fence) =>
        this.open?.aggregate(table, partition, hash, fence) ?? refuse(),
      putBlob: (key, chunks, options) => this.open?.putBlob(key, chunks, options) ?? refuse(),
      openBlob: (key, options) => this.open?.openBlob(key, options) ?? refuse(),
      readBlob: (key, offset, length) => this.open?.readBlob(key, offset, length) ?? refuse(),
      statBlob: (key) => this.open?.statBlob(key) ?? refuse(),
      deleteBlob: (key) => this.open?.deleteBlob(key) ?? refuse(),
      listBlobs: (request) => this.open?.listBlobs(request) ?? refuse(),
      raiseFence: (fence) => this.open?.raiseFence(fence) ?? refuse(),
      survey: (request) => this.open?.survey(request) ?? refuse(),
      status: () => this.open?.status() ?? explain(),
    };
  }

  serve(device: DeviceService): void {
    this.open = device;
  }

  refuse(refusal: Failure): void {
    this.open = undefined;
    this.refusal = refusal;
  }
}
