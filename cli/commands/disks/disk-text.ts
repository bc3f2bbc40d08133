/** Disks, and the consequences of losing some, as text. */

import { renderBytes } from '#common/amounts';
import type { LossReport } from '#membership/call-types';
import type { RingDeviceStatus } from '#membership/status/cloud-status';
import type { SmartStatus } from '#wire';
import { renderFields, renderTable } from '../table.ts';

const cellLengthMax = 48;

export function renderDisks(devices: readonly RingDeviceStatus[], isCluster: boolean): string {
  const headings = ['condition', 'mount point', 'block device', 'serial', 'latency', 'errors'];
  return renderTable(
    ['device', ...(isCluster ? ['machine'] : []), ...headings, 'class', 'size', 'SMART'],
    devices.map((one) => [one.name, ...(isCluster ? [one.node] : []), ...cellsOf(one).map(fitted)]),
  );
}

export function renderDisk(device: RingDeviceStatus): string {
  const disk = device.disk ?? device.lastDisk;
  const drives = disk?.drives ?? [];
  const smart = renderSmart(drives.flatMap((drive) => drive.smart ?? []));
  const since = device.disk && ` since ${new Date(device.disk.sinceUs / 1000).toISOString()}`;
  return renderFields({
    device: `${device.name} on ${device.node}, zone ${device.zone}`,
    condition: `${conditionOf(device)}${device.disk?.isSetAside ? ', set aside' : ''}`,
    class: device.class,
    error: device.error,
    damage: device.notice,
    space: `${renderBytes(device.usedBytes)} used, ${renderBytes(device.freeBytes)} free`,
    records: `${device.quarantined} corrupt, ${device.healed} repaired`,
    'I/O':
      disk &&
      `${disk.health}${since ?? ' when last seen'}, latency ${renderLatency(disk.latencyUs)}, ${disk.ioErrors} errors, ${disk.timeouts} timeouts`,
    'mount point': disk?.mountPoint,
    'block device': disk?.blockDevice,
    drives:
      drives.map(({ path, model, serial }) => [path, model, serial].join(' ').trim()).join(', ') ||
      undefined,
    SMART: smart || 'not available; it needs smartctl, root and a physical disk',
  });
}

function cellsOf(device: RingDeviceStatus): string[] {
  const { disk } = device;
  const { mountPoint = '', blockDevice = '', drives = [] } = disk ?? device.lastDisk ?? {};
  return [
    `${conditionOf(device)}${disk?.isSetAside ? ', set aside' : ''}`,
    mountPoint,
    blockDevice,
    drives.flatMap(({ serial }) => serial ?? []).join(', '),
    disk === undefined ? '' : renderLatency(disk.latencyUs),
    disk === undefined
      ? ''
      : `${disk.ioErrors}${disk.timeouts > 0 ? `, hung ${disk.timeouts}×` : ''}`,
    device.class ?? '',
    device.totalBytes === undefined ? '' : renderBytes(device.totalBytes),
    renderSmart(disk?.drives.flatMap(({ smart }) => smart ?? []) ?? []),
  ];
}

/** One long value must not widen the whole table. `--json` has the value in full. */
const fitted = (cell: string): string =>
  cell.length > cellLengthMax ? `${cell.slice(0, cellLengthMax - 1)}…` : cell || '-';

const conditionOf = ({ condition }: RingDeviceStatus): string =>
  condition.replace(/-(?!only)/, ' ');

function renderLatency(latencyUs: number): string {
  return latencyUs < 1e6
    ? `${(latencyUs / 1000).toFixed(1)} ms`
    : `${(latencyUs / 1e6).toFixed(1)} s`;
}

function renderSmart(reports: readonly SmartStatus[]): string {
  if (reports.length === 0) return '';
  const counted = (field: 'reallocatedSectors' | 'pendingSectors' | 'mediaErrors', as: string) => {
    const count = reports.reduce((sum, report) => sum + (report[field] ?? 0), 0);
    return count === 0 ? [] : [`${count} ${as}`];
  };
  return [
    reports.every(({ passed }) => passed) ? 'passed' : 'FAILED',
    ...counted('reallocatedSectors', 'reallocated'),
    ...counted('pendingSectors', 'pending'),
    ...counted('mediaErrors', 'media errors'),
  ].join(', ');
}

/** Devices of an unreachable machine are reported with that machine. */
export const needsAttention = (device: RingDeviceStatus): boolean =>
  !['ok', 'offline', 'catching up'].includes(conditionOf(device)) ||
  device.quarantined > 0 ||
  (device.disk?.ioErrors ?? 0) > 0 ||
  device.disk?.drives.some(({ smart }) => smart?.passed === false) === true;

export function renderDeviceCounts(devices: readonly RingDeviceStatus[]): string {
  const counts = [...Map.groupBy(devices, conditionOf)]
    .sort(([, one], [, other]) => other.length - one.length)
    .map(([condition, { length }]) => `${length} ${condition}`);
  return `${devices.length} ${devices.length === 1 ? 'device' : 'devices'}: ${counts.join(', ')}`;
}

export function renderLoss(loss: LossReport): string {
  const { devices, partitions, partitionsAtRisk, partitionsLost, erasureCodes } = loss;
  const lines = [
    `${devices.join(', ')} held most replicas of ${partitionsAtRisk} of ${partitions} partitions. What may be lost:`,
  ];
  if (partitionsAtRisk > partitionsLost)
    lines.push(
      `  - In ${partitionsAtRisk - partitionsLost} partitions, writes that had not reached the surviving replica: usually the last moments before the failure, or more if that replica was down or full. Objects and volumes may return to an older state, and deleted objects may reappear.`,
    );
  if (partitionsLost > 0)
    lines.push(
      `  - All data of ${partitionsLost} partitions, which have no other replica. Any bucket or volume may be affected.`,
    );
  if (erasureCodes.length > 0)
    lines.push(
      `  - Objects with the erasure code ${erasureCodes.join(' or ')} that have too few fragments left.`,
    );
  return [...lines, ...(loss.losses ?? []).map((line) => `  - ${line}`)].join('\n');
}
