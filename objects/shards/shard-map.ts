/**
 * A container's shard count and resharding progress (DESIGN.md, docs/formats/object-row.md).
 *
 * Invariant: generations never share a partition key, so leftovers in an old shard cannot pass for
 * rows.
 */
import { Buffer } from 'node:buffer';
import { compareUtf8 } from '#common';
import type { ListedShards, RowMoveStep, RowRef, RowValue, StoredRow } from '#quorum';
import { type Fence, partitionInSlice } from '#wire';
import { inGeneration } from '../epochs/row-epoch.ts';
import { encodeJsonRow, JsonRow } from '../rows/json-row.ts';
import { objectTable, uploadTable, versionTable } from '../rows/tables.ts';

export interface ShardLayout {
  readonly count: number;
  /** The number of device slices that hold the shards. Without it, all are in slice 0. */
  readonly slices?: number;
}

export interface ShardSet extends ShardLayout {
  readonly generation: number;
}

export interface ShardMove {
  readonly to: ShardSet;
  readonly step: RowMoveStep;
  readonly startedUs: number;
  readonly rowsMoved: number;
  /** For each table, the last key that has moved. Undefined once all keys have moved. */
  readonly after: { readonly objects: string | undefined; readonly versions: string | undefined };
}

export interface ShardMap {
  /** The number of steps taken. Processes are never more than one step apart. */
  readonly epoch: number;
  readonly now: ShardSet;
  readonly move?: ShardMove;
  /** The requested shard count. */
  readonly wanted?: number;
  readonly wantedSlices?: number;
  /** The count that the operator last requested, if above 1. No automatic merge goes below it. */
  readonly countMin?: number;
  /** Earlier shard sets, newest last. A delayed write may still appear in one of them. */
  readonly left: readonly ShardSet[];
  /** From this epoch on, the users of earlier maps were fenced before each step. */
  readonly fencedSince?: number;
  /** Row versions carry their generation, so a late write to an old shard always loses. */
  readonly rowEpochs?: true;
}

export interface ShardRow {
  readonly id: string;
  readonly account: string;
  readonly name: string;
  readonly map: ShardMap;
}

/** The map of a container that was never sharded. */
export const unshardedMap: ShardMap = { epoch: 0, now: { generation: 0, count: 1 }, left: [] };
export const shardsMax = 256;
export const retiredShardSetsMax = 16;

const slicedVersion = 2;
const shardTable = 'container-shards';
export const allMaps = { table: shardTable, partition: 'all' };

export function shardMapRef(id: string): RowRef {
  return { ...allMaps, sort: id };
}

export function encodeShardRow({ account, name, map }: ShardRow): RowValue {
  const { epoch, now, move, wanted = 0, countMin, left, fencedSince, rowEpochs } = map;
  const { objects, versions } = move?.after ?? {};
  const slices = slicesByGeneration(map);
  const values = {
    account,
    name,
    epoch,
    wanted,
    generation: now.generation,
    count: now.count,
    left: left.map((set) => [`${set.generation}`, set.count]),
    step: move === undefined ? '' : storedSteps[move.step],
    ...(countMin === undefined ? {} : { countMin }),
    ...(fencedSince === undefined ? {} : { fencedSince }),
    ...(rowEpochs && { rowEpochs }),
    ...(slices.length > 0 && { slices }),
    ...(move === undefined
      ? {}
      : {
          toGeneration: move.to.generation,
          toCount: move.to.count,
          startedUs: move.startedUs,
          rowsMoved: move.rowsMoved,
          after: {
            ...(objects === undefined ? {} : { objects }),
            ...(versions === undefined ? {} : { versions }),
          },
        }),
  };
  // A release without slices must fail, since it would look for the rows under other keys.
  const meta = encodeJsonRow('m', values, slices.length > 0 ? slicedVersion : 1);
  return { meta, bytes: 0, body: Buffer.alloc(0) };
}

function slicesByGeneration({ now, move, left, wantedSlices }: ShardMap): [string, number][] {
  const next = move?.to ?? { generation: now.generation + 1, slices: wantedSlices };
  return [...left, now, next].flatMap(({ generation, slices }) =>
    slices === undefined ? [] : [[`${generation}`, slices]],
  );
}

export function layoutOf(count: number, slices = 1): ShardLayout {
  return slices > 1 ? { count, slices } : { count };
}

export function decodeShardRow(row: StoredRow): ShardRow {
  const values = new JsonRow('m', row.meta, slicedVersion);
  const slices = new Map(values.has('slices') ? values.pairs('slices') : []);
  const setOf = (generation: number, count: number): ShardSet => ({
    generation,
    ...layoutOf(count, slices.get(`${generation}`)),
  });
  const now = setOf(values.number('generation'), values.number('count'));
  const wantedSlices = slices.get(`${now.generation + 1}`);
  const step = stepOf(values.text('step'));
  const wanted = values.number('wanted');
  const { objects, versions } = values.fields('after');
  const map: ShardMap = {
    epoch: values.number('epoch'),
    now,
    left: values.pairs('left').map(([generation, count]) => setOf(+generation, count)),
    ...(wanted === 0 ? {} : { wanted, ...(wantedSlices && { wantedSlices }) }),
    ...(values.has('countMin') ? { countMin: values.number('countMin') } : {}),
    ...(values.has('fencedSince') ? { fencedSince: values.number('fencedSince') } : {}),
    ...(values.has('rowEpochs') ? { rowEpochs: true } : {}),
    ...(step === undefined
      ? {}
      : {
          move: {
            to: setOf(values.number('toGeneration'), values.number('toCount')),
            step,
            startedUs: values.number('startedUs'),
            rowsMoved: values.number('rowsMoved'),
            after: { objects, versions },
          },
        }),
  };
  return { id: row.sort, account: values.text('account'), name: values.text('name'), map };
}

/** The format has an earlier name for the first step. */
const storedSteps = { detect: 'heed', seal: 'seal', carry: 'carry' } as const;

function stepOf(text: string): RowMoveStep | undefined {
  return (['detect', 'seal', 'carry'] as const).find((step) => storedSteps[step] === text);
}

export function partitionsOf(id: string, set: ShardSet): readonly string[] {
  return Array.from({ length: set.count }, (_, shard) => partitionAt(id, set, shard));
}

/** The partition key of an unsharded container. References from other rows always use this key. */
export function firstPartition(id: string): string {
  return partitionAt(id, unshardedMap.now, 0);
}

/** The ID of the container that a partition key belongs to. */
export function containerAt(partition: string): string {
  return partition.slice(0, partition.lastIndexOf('/'));
}

function partitionAt(id: string, { generation, slices }: ShardSet, shard: number): string {
  if (generation === 0) return `${id}/${shard}`;
  const partition = `${id}/${generation}.${shard}`;
  if (slices === undefined) return partition;
  const first = Number.parseInt(id.slice(0, 4), 16);
  return partitionInSlice(partition, (first + shard) % slices);
}

export function partitionOf(id: string, set: ShardSet, name: string): string {
  return partitionAt(id, set, set.count === 1 ? 0 : hashOf(name) % set.count);
}

/** FNV-1a over the UTF-8 bytes of an object's name: part of the format. */
function hashOf(name: string): number {
  const isAscii = Buffer.byteLength(name) === name.length;
  const bytes = isAscii ? name : Buffer.from(name).toString('latin1');
  let hash = 0x811c9dc5;
  for (let at = 0; at < bytes.length; at++)
    hash = Math.imul(hash ^ bytes.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

/** The object's name in a row's sort key. */
export function nameIn(table: string, sort: string): string {
  return table === versionTable ? sort.slice(0, sort.indexOf('\0')) : sort;
}

function hasMoved(move: ShardMove, table: string, sort: string): boolean {
  const after = table === objectTable ? move.after.objects : move.after.versions;
  return after === undefined || (after !== '' && compareUtf8(sort, after) <= 0);
}

/** Maps a row that is addressed by container ID to its shard, or to both during a move. */
export function locateRow(ref: RowRef, map: ShardMap, fence?: Fence): RowRef {
  const { now, move } = map;
  if (ref.table === uploadTable) return { ...ref, fence };
  if (move === undefined) return locateIn(ref, map, now, fence);
  const to = locateIn(ref, map, move.to, fence);
  if (hasMoved(move, ref.table, ref.sort)) return to;
  const passage = { to: to.partition, step: move.step, epoch: to.epoch };
  return { ...locateIn(ref, map, now, fence), passage };
}

function locateIn(ref: RowRef, map: ShardMap, set: ShardSet, fence: Fence | undefined): RowRef {
  const { table, sort } = ref;
  const partition = partitionOf(ref.partition, set, nameIn(table, sort));
  const epoch = map.rowEpochs ? inGeneration(ref.epoch ?? 0, set.generation) : ref.epoch;
  return { table, partition, sort, fence, epoch };
}

/** The partitions to list for a whole table, or for one name. */
export function partitionsToList(
  id: string,
  { now, move }: ShardMap,
  table: string,
  name?: string,
): ListedShards {
  const partitions = (set: ShardSet) =>
    name === undefined ? partitionsOf(id, set) : [partitionOf(id, set, name)];
  if (move === undefined) return { partitions: partitions(now) };
  const after = table === objectTable ? move.after.objects : move.after.versions;
  if (after === undefined) return { partitions: partitions(move.to) };
  return { partitions: partitions(move.to), leaving: { partitions: partitions(now), after } };
}
