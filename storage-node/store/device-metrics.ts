/** Per-device metrics. */
import { Gauge, type Metrics } from '#common';
import type { DeviceStatus } from '#wire';

export interface WatchedDevice {
  /** As in `pileus disk list`. */
  readonly name: string;
  statusNow(): DeviceStatus;
}

const shown = {
  totalBytes: ['pileus_device_total_bytes', "Size of the device's file system"],
  freeBytes: ['pileus_device_free_bytes', 'Space available for new data'],
  usedBytes: ['pileus_device_used_bytes', 'Bytes of log and blob files'],
  deadBytes: ['pileus_device_dead_bytes', 'Space that compaction can free'],
  rows: ['pileus_device_rows', 'Rows on the device, without tombstones'],
  blobs: ['pileus_device_blobs', 'Blobs on the device'],
  quarantined: [
    'pileus_device_quarantined',
    'Replicas that failed their checksum and await repair',
  ],
} as const;

// Devices of one process share the gauges, one label each. The stores of a device are summed.
const watched = new WeakMap<Metrics, Set<WatchedDevice>>();

export function watchDevice(metrics: Metrics, device: WatchedDevice): void {
  let devices = watched.get(metrics);
  if (devices === undefined) {
    devices = new Set();
    watched.set(metrics, devices);
    declare(metrics, devices);
  }
  devices.add(device);
}

export function unwatchDevice(metrics: Metrics, device: WatchedDevice): void {
  watched.get(metrics)?.delete(device);
}

function declare(metrics: Metrics, devices: ReadonlySet<WatchedDevice>): void {
  for (const field of Object.keys(shown) as (keyof typeof shown)[]) {
    const [name, help] = shown[field];
    const isShared = field === 'totalBytes' || field === 'freeBytes';
    new Gauge({
      name,
      help,
      labelNames: ['device'],
      registers: [metrics],
      aggregator: isShared ? 'min' : 'sum',
      collect() {
        this.reset();
        for (const device of devices)
          this[isShared ? 'set' : 'inc']({ device: device.name }, device.statusNow()[field]);
      },
    });
  }
}
