/** Workload definitions (operations, sizes, concurrency, duration) and their parsers. */
import { Failure } from '#common';

export const operationKinds = ['read', 'stat', 'write', 'list', 'delete'] as const;
export type OperationKind = (typeof operationKinds)[number];

export interface SizeShare {
  readonly sizeBytes: number;
  readonly weight: number;
}

export interface ObjectWorkload {
  readonly name: string;
  readonly mix: Readonly<Record<OperationKind, number>>;
  readonly sizes: readonly SizeShare[];
  readonly concurrency: number;
  readonly durationS: number;
  readonly warmUpS: number;
  /** Objects of each size that reads choose from. */
  readonly population: number;
  /** Rows that one list operation reads, over as many pages as the server needs. */
  readonly listRows: number;
  /** Objects created for listings. With more than `listRows`, a listing starts at any of them. */
  readonly listed: { readonly objects: number; readonly sizeBytes: number };
  readonly workers: number;
  /** One in this many reads is compared in full. */
  readonly verifyEvery: number;
  /**
   * Clients behave as warp's do. They sign bodies in chunks, never overwrite an object, read from
   * the whole `population`, and each lists its own folder of `listRows` objects in small pages.
   */
  readonly likeWarp?: boolean;
}

export interface VolumeWorkload {
  readonly name: string;
  readonly pattern: 'randread' | 'randwrite' | 'read' | 'write';
  readonly blockBytes: number;
  readonly depth: number;
  /** A flush after this many writes; 0 for none. */
  readonly flushEvery: number;
  readonly durationS: number;
  readonly warmUpS: number;
  readonly spanBytes: number;
}

export const bounds = {
  concurrencyMax: 1024,
  workersMax: 16,
  durationSMax: 24 * 3600,
  sizeBytesMax: 1024 ** 3,
  sizesMax: 16,
  listRowsMax: 1_000_000,
  populationMax: 1_000_000,
  listedMax: 1_900_000,
} as const;

const units: Readonly<Record<string, number>> = {
  '': 1,
  B: 1,
  K: 1024,
  KIB: 1024,
  M: 1024 ** 2,
  MIB: 1024 ** 2,
  G: 1024 ** 3,
  GIB: 1024 ** 3,
};

/** `4KiB`, `64k`, `1048576` → bytes. */
export function parseSize(text: string): number {
  const match = /^(\d{1,15})([A-Za-z]*)$/.exec(text.trim());
  const unit = units[(match?.[2] ?? '?').toUpperCase()];
  if (!match || unit === undefined)
    throw invalid('size', text, 'Invalid size: use a form such as 4KiB, 1MiB or 4096');
  return Number(match[1]) * unit;
}

/** `4KiB=80,1MiB=20` → shares; a single size needs no weight. */
export function parseSizes(text: string): SizeShare[] {
  const shares = parseShares(text).map(([size, weight]) => ({
    sizeBytes: parseSize(size),
    weight,
  }));
  for (const { sizeBytes } of shares) {
    if (sizeBytes > bounds.sizeBytesMax)
      throw invalid('size', text, 'The object size must be at most 1 GiB');
  }
  if (shares.length > bounds.sizesMax)
    throw invalid('sizes', text, '--sizes has too many entries: remove some');
  return shares;
}

/** `read=70,write=20,list=5,delete=5` → weights of every kind. */
export function parseMix(text: string): Record<OperationKind, number> {
  const mix = { read: 0, stat: 0, write: 0, list: 0, delete: 0 };
  for (const [kind, weight] of parseShares(text)) {
    const known = operationKinds.find((candidate) => candidate === kind);
    if (!known)
      throw invalid('mix', text, `Unknown operation in --mix: use ${operationKinds.join(', ')}`);
    mix[known] = weight;
  }
  if (operationKinds.every((kind) => mix[kind] === 0))
    throw invalid('mix', text, 'All shares are zero: make at least one positive');
  return mix;
}

function parseShares(text: string): [string, number][] {
  return text.split(',').map((part) => {
    const [name, weight = '1'] = part.split('=');
    if (!name || !/^\d{1,6}(\.\d{1,6})?$/.test(weight)) {
      throw invalid('shares', text, 'Invalid shares: use the form a=3,b=1');
    }
    return [name.trim(), Number(weight)];
  });
}

function invalid(what: string, text: string, sentence: string): Failure {
  return new Failure('invalid', `bench-${what}`, sentence, { facts: { given: text } });
}

/** The workload's population, limited to 64 MiB for each size. */
export function populationOf(workload: ObjectWorkload, sizeBytes: number): number {
  if (workload.likeWarp) return workload.population;
  const fitting = Math.floor((64 * 1024 ** 2) / Math.max(1, sizeBytes));
  return Math.max(8, Math.min(workload.population, fitting));
}

/** Names that writes cycle through, at most 256 MiB of each size. */
export function writtenNamesOf(sizeBytes: number): number {
  return Math.max(16, Math.min(20_000, Math.floor((256 * 1024 ** 2) / Math.max(1, sizeBytes))));
}
