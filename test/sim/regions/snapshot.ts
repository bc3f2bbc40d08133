/** The stored state of a region at one instant, as a snapshot of all its machines keeps it. */
import type { MemoryDevice } from '#storage-node';
import type { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';

export interface RegionDisks {
  readonly devices: readonly MemoryDevice[];
  /** The rows of the link. */
  readonly link: MemoryStore;
}

export interface Snapshot extends RegionDisks {
  readonly takenMs: number;
}

export const copyDisks = ({ devices, link }: RegionDisks): RegionDisks => ({
  devices: deepCopy(devices),
  link: link.survivors(),
});

/** Unlike `structuredClone`, it keeps classes. A device's state is a tree without functions. */
function deepCopy<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  if (Buffer.isBuffer(value)) return Buffer.from(value) as T;
  if (ArrayBuffer.isView(value)) return structuredClone(value);
  if (Array.isArray(value)) return value.map(deepCopy) as T;
  if (value instanceof Map) return new Map(deepCopy([...value])) as T;
  if (value instanceof Set) return new Set(deepCopy([...value])) as T;
  const copy = Object.create(Object.getPrototypeOf(value));
  for (const [name, field] of Object.entries(value)) copy[name] = deepCopy(field);
  return copy;
}
