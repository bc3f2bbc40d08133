/** The result of `pileus bench scale`: ratios, limits and an extrapolation. */
import { defaultsOf, sumOf } from '#common';
import { replicatorSettings } from '#replicator/settings';
import { median } from '../../compare.ts';
import { devicesOf, type StoreSpec } from './dataset.ts';
import { type FigureId, jobs, type Part } from './figures.ts';
import type { ReadsRow } from './measure-reads.ts';
import { jobNames } from './measure-rounds.ts';
import type { Peaks } from './peaks.ts';

export interface Measurements {
  readonly store: { readonly spec: StoreSpec };
  readonly samples: ReadonlyMap<FigureId, readonly number[]>;
  readonly peaks: ReadonlyMap<Part, Peaks>;
}

interface Judged {
  readonly id: string;
  readonly name: string;
  readonly unit: string;
  /** Null for an informational row. */
  readonly limit: number | null;
  readonly met: boolean | null;
}

export interface ComparedRow extends Judged {
  readonly small: number;
  readonly large: number;
  /** Null if the small store's figure is too small to measure. The limit then counts as missed. */
  readonly ratio: number | null;
  readonly samples: { readonly small: readonly number[]; readonly large: readonly number[] };
}

export interface CalculatedRow extends Judged {
  readonly value: number;
}

export interface DiskReadsRow extends ReadsRow, Pick<Judged, 'limit' | 'met'> {
  /** Medians over the requests. */
  readonly disks_read: number;
  readonly reads: number;
  readonly read_bytes: number;
  readonly writes: number;
  /** Reads from each request's busiest disk: the median and the maximum over all requests. */
  readonly busiest_disk_reads: number;
  readonly busiest_disk_reads_max: number;
}

interface Definition extends Omit<Judged, 'met'> {
  readonly samplesOf: (side: Measurements) => readonly number[];
  readonly combine: (samples: readonly number[]) => number;
}

export const largeServer = { objects: 500_000_000, replicas: 3, devices: 12 };
const mebibyte = 1024 * 1024;

const middle = (values: readonly number[]): number => median(values) ?? 0;
/** For requests, whose background work comes in bursts that a median would leave out. */
const mean = (values: readonly number[]): number => sumOf(values) / values.length;

function timed(id: FigureId, name: string, unit: string, limit: number): Definition {
  const combine = unit === 'ms' ? mean : middle;
  return { id, name, unit, limit, combine, samplesOf: (side) => side.samples.get(id) ?? [] };
}

function peak(of: Omit<Judged, 'met' | 'unit'>, field: keyof Peaks, part?: Part): Definition {
  const [unit, divisor] = field === 'descriptors' ? ['', 1] : ['MiB', mebibyte];
  return {
    ...of,
    unit,
    combine: (samples) => Math.max(...samples),
    samplesOf: ({ peaks }) =>
      [...peaks].flatMap(([one, peak]) => ((part ?? one) === one ? peak[field] / divisor : [])),
  };
}

const partNames: Readonly<Record<Part, string>> = {
  start: 'starts',
  requests: 'requests',
  ...jobNames,
};

/** A high peak in one part would otherwise hide growth in another. */
const peaksByPart = (id: string, field: keyof Peaks): Definition[] =>
  (['start', 'requests', ...jobs] as const).map((part) =>
    peak({ id: `${id}_${part}`, name: `  during ${partNames[part]}`, limit: null }, field, part),
  );

const definitions: readonly Definition[] = [
  timed('start_after_stop', 'first request after a stop', 's', 1.5),
  timed('start_after_kill', 'first request after kill -9', 's', 1.5),
  peak({ id: 'memory', name: 'peak memory', limit: 1.25 }, 'memoryBytes'),
  ...peaksByPart('memory', 'memoryBytes'),
  peak({ id: 'resident', name: '  with mapped files', limit: null }, 'residentBytes'),
  peak({ id: 'descriptors', name: 'peak open descriptors', limit: 1.25 }, 'descriptors'),
  ...peaksByPart('descriptors', 'descriptors'),
  timed('put_cpu', 'PUT, processor time', 'ms', 1.5),
  timed('get_cpu', 'GET, processor time', 'ms', 1.5),
  timed('list_cpu', 'listing page, processor time', 'ms', 1.5),
  ...jobs.flatMap((job) => [
    timed(`${job}_cpu`, `${jobNames[job]}, processor time`, 's', 12),
    timed(`${job}_elapsed`, `${jobNames[job]}, elapsed`, 's', 12),
  ]),
];

/** Rows for what was measured in both stores. */
export function compareStores(smaller: Measurements, larger: Measurements): ComparedRow[] {
  return definitions.flatMap(({ samplesOf, combine, ...row }) => {
    const samples = { small: samplesOf(smaller), large: samplesOf(larger) };
    if (samples.small.length === 0 || samples.large.length === 0) return [];
    const [small, large] = [combine(samples.small), combine(samples.large)];
    const ratio = small > 0 ? large / small : null;
    // The limit of a round is for ten times the objects.
    const growth = larger.store.spec.objects / smaller.store.spec.objects;
    const isRound = jobs.some((job) => row.id.startsWith(job));
    const limit = row.limit !== null && isRound ? (row.limit * growth) / 10 : row.limit;
    const met = limit === null ? null : ratio !== null && ratio <= limit;
    return [{ ...row, small, large, ratio, limit, met, samples }];
  });
}

/**
 * Extends the line through both measurements to the replicas of the large server. A falling line
 * counts as flat. What does not depend on the objects is taken to depend on the devices, which
 * overstates it.
 */
export function calculateLargeServer(
  rows: readonly ComparedRow[],
  [smaller, larger]: readonly [StoreSpec, StoreSpec],
): CalculatedRow[] {
  const objects = (largeServer.objects * largeServer.replicas) / larger.replicas;
  const devices = Math.max(1, largeServer.devices / devicesOf(larger));
  const extend = (id: string, as: Omit<Judged, 'met'> & { limit: number }, factor = 1) =>
    rows.flatMap(({ id: one, small, large }) => {
      if (one !== id) return [];
      const slope = Math.max(0, large - small) / (larger.objects - smaller.objects);
      const fixed = Math.max(0, large - slope * larger.objects);
      const value = (fixed * devices + slope * objects) * factor;
      return [{ ...as, value, met: value <= as.limit }];
    });
  const start = (id: string, name: string) => extend(id, { id, name, unit: 's', limit: 60 });
  const garbage = (id: string, name: string, restRatio: number) =>
    extend('garbage_elapsed', { id, name, unit: 'h', limit: 72 }, (1 + restRatio) / 3600);
  return [
    ...start('start_after_stop', 'first request after a stop'),
    ...start('start_after_kill', 'first request after kill -9'),
    ...extend('memory', { id: 'memory', name: 'peak memory', unit: 'GiB', limit: 32 }, 1 / 1024),
    ...garbage('garbage_elapsed', 'garbage collection, without pauses', 0),
    ...garbage(
      'garbage_paced',
      'garbage collection, with the default pauses',
      defaultsOf(replicatorSettings).reclaimRestRatio,
    ),
  ];
}

/** The limit applies to the median, since a background index check can affect any sample. */
export function summarizeReads(row: ReadsRow): DiskReadsRow {
  const total = (field: 'reads' | 'read_bytes' | 'writes') =>
    middle(row.samples.map((disks) => sumOf(disks.map((disk) => disk[field]))));
  const busiest = row.samples.map((disks) => Math.max(...disks.map(({ reads }) => reads)));
  const limit = row.request === 'small GET' && row.state === 'steady' ? 2 : null;
  return {
    ...row,
    disks_read: middle(row.samples.map((disks) => disks.filter(({ reads }) => reads > 0).length)),
    reads: total('reads'),
    read_bytes: total('read_bytes'),
    writes: total('writes'),
    busiest_disk_reads: middle(busiest),
    busiest_disk_reads_max: Math.max(...busiest),
    limit,
    met: limit === null ? null : middle(busiest) <= limit,
  };
}
