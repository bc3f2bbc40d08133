/** Jobs and reports of the ramdisk (`tools/deploy-ramdisk/init`), as `name=value` lines. */
import { conflict } from '#core/api';
import { type ImageDisk, labelOf } from './core.ts';
import { columnsOf, fieldsOf } from './node-fields.ts';
import type { NodeRow } from './tables.ts';
import type { Action } from './transitions.ts';

export interface Job {
  readonly id: string;
  readonly action: Action;
  readonly image: ImageDisk | undefined;
}

export const chunkBytes = 8 * 2 ** 20;

/** A shell reads this. The schema of `root_device` admits no character that would need quoting. */
export function renderJob(node: NodeRow, { action, image }: Job): string {
  const { name = '', serial = '' } = fieldsOf(node).properties.root_device ?? {};
  const values = {
    action,
    image_bytes: image?.sizeBytes ?? 0,
    chunk_bytes: chunkBytes,
    disk_count: node.disk_count,
    root_name: name,
    root_serial: serial,
  };
  return Object.entries(values)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('');
}

const valueIn = (report: string, name: string): string | undefined =>
  new RegExp(`^${name}=(.{1,500})`, 'm').exec(report)?.[1];

export const reportedError = (report: string): string | undefined =>
  valueIn(report, 'result') === 'ok'
    ? undefined
    : (valueIn(report, 'error') ?? "it gave no reason. Check the machine's console.");

export function inspectionColumns(node: NodeRow, report: string): Partial<NodeRow> {
  const count = (name: string): number => {
    const value = valueIn(report, name) ?? '';
    if (/^\d{1,9}$/.test(value)) return Number(value);
    throw conflict(
      `The ramdisk of node ${labelOf(node)} reported no ${name}. Inspect the node again.`,
    );
  };
  const fields = fieldsOf(node);
  const properties = {
    ...fields.properties,
    cpus: count('cpus'),
    memory_mb: count('memory_mb'),
    local_gb: count('local_gb'),
    cpu_arch: valueIn(report, 'cpu_arch'),
    vendor: valueIn(report, 'vendor'),
  };
  return { ...columnsOf({ ...fields, properties }), disk_count: count('disks') };
}
