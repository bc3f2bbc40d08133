/** Ring devices, and their parsing from specs and ring files. */
import { Failure } from '#common';
import { deviceIdMax, metaMax, portMax, regionMax, textMax, weightMax, zoneMax } from './limits.ts';

export const diskClasses = ['ssd', 'hdd'] as const;
export type DiskClass = (typeof diskClasses)[number];

export interface RingDevice {
  readonly id: number;
  readonly region: number;
  readonly zone: number;
  /** The node: devices with one address fail together. */
  readonly ip: string;
  readonly port: number;
  readonly device: string;
  /** Share of the data this device should hold, relative to the others; 0 drains it. */
  readonly weight: number;
  readonly replicationIp: string;
  readonly replicationPort: number;
  readonly meta: string;
  /**
   * The class as of the last ring change. Absent until a ring of an earlier release gets a plan.
   */
  readonly detectedClass?: DiskClass | undefined;
  /** The operator's correction. */
  readonly chosenClass?: DiskClass | undefined;
}

export type DeviceClasses = Pick<RingDevice, 'chosenClass' | 'detectedClass'>;

export const classOf = (device: DeviceClasses): DiskClass | undefined =>
  device.chosenClass ?? device.detectedClass;

/** The `meta` of a device that was given up with its data, until it has left the ring. */
export const removedMark = 'removed';
/** The `meta` of an added device that has never had a weight. */
export const newMark = 'new';

/** Reads a device as Swift writes it (`replication_ip`, …); an absent region is region 1. */
export function parseDevice(value: unknown, where: string): RingDevice {
  const row = asRecord(value, where);
  const ip = text(row, 'ip', where);
  const port = integerField(row, 'port', where, portMax);
  return Object.freeze({
    id: integerField(row, 'id', where, deviceIdMax),
    region: row.region === undefined ? 1 : integerField(row, 'region', where, regionMax),
    zone: integerField(row, 'zone', where, zoneMax),
    ip,
    port,
    device: text(row, 'device', where),
    weight: numberField(row, 'weight', where, weightMax),
    replicationIp: row.replication_ip == null ? ip : text(row, 'replication_ip', where),
    replicationPort:
      row.replication_port == null ? port : integerField(row, 'replication_port', where, portMax),
    meta: row.meta == null ? '' : text(row, 'meta', where, metaMax),
    ...(row.class != null && { detectedClass: parseClass(row.class, `${where}.class`) }),
    ...(row.chosen_class != null && {
      chosenClass: parseClass(row.chosen_class, `${where}.chosen_class`),
    }),
  });
}

export function parseClass(value: unknown, field: string): DiskClass {
  const name = diskClasses.find((one) => one === value);
  if (name === undefined) throw badField(field, 'ssd or hdd');
  return name;
}

export type Fields = Readonly<Record<string, unknown>>;

export function asRecord(value: unknown, where: string): Fields {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return Object.fromEntries(Object.entries(value));
  }
  throw badField(where, 'an object');
}

export function integerField(row: Fields, name: string, where: string, max: number): number {
  const value = numberField(row, name, where, max);
  if (!Number.isInteger(value)) throw badField(`${where}.${name}`, 'a whole number');
  return value;
}

export function numberField(row: Fields, name: string, where: string, max: number): number {
  const value = row[name];
  if (typeof value === 'number' && value >= 0 && value <= max) return value;
  throw badField(`${where}.${name}`, `a number from 0 to ${max}`);
}

function text(row: Fields, name: string, where: string, max = textMax): string {
  const value = row[name];
  const least = name === 'meta' ? 0 : 1;
  if (typeof value === 'string' && value.length >= least && value.length <= max) return value;
  throw badField(`${where}.${name}`, `a string of ${least} to ${max} characters`);
}

function badField(field: string, expected: string): Failure {
  return new Failure('invalid', 'bad-ring-field', `A ring field must be ${expected}`, {
    facts: { field },
  });
}
