/**
 * `Tables` for one of several workers. The worker that owns a row's slice runs its reads and
 * unconditional writes, so a request crosses threads once, and one clock orders the row's writes. A
 * compare-and-set runs in the caller's thread under a process-wide lock, while the owner holds back
 * its writes of that row. Workers therefore conflict no more than the requests of one thread. While
 * a slice changes its owner, two workers may write a row, as two API nodes can.
 */
import { type Clock, giveBack, type ThreadCalls, ThreadLocks } from '#common';
import { epochOf, inEpoch, sliceOfPartition, type Version } from '#wire';
import { InterruptedWrite } from '../rows/row-fences.ts';
import type {
  RowRef,
  RowValue,
  Tables,
  WriteAttempts,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import {
  type PackedRef,
  type PackedRow,
  type PackedVersion,
  packRef,
  packRow,
  packVersion,
  unpackRef,
  unpackRow,
  unpackVersion,
} from './packed-rows.ts';
import { RowHolds } from './row-holds.ts';

type PackedValue = readonly [meta: Buffer, bytes: number, body: Buffer, heldSinceUs?: number];

type Written =
  | readonly ['done', PackedVersion, previous: PackedRow | undefined]
  | readonly ['interrupted', WriteAttempts]
  /** Nothing was written: the epoch or the time has advanced, so the caller must rerun `allow`. */
  | readonly ['ask-again'];

class RetryAtCaller extends Error {}

/** A lease that `allow` checks must end this much earlier, as the owner takes its version later. */
export const ownerLagMs = 200;
/** How long the owner relies on the caller's `allow`. Waiters for a lease add 100 ms to it. */
const allowedForUs = (ownerLagMs + 50) * 1000;

export function ownedTables(
  local: Tables,
  threads: ThreadCalls,
  { updatesWaitingMax, clock }: { readonly updatesWaitingMax: number; readonly clock: Clock },
): Tables {
  const locks = new ThreadLocks(threads, 'rows', updatesWaitingMax);
  const holds = new RowHolds(threads);
  const locked = <T>(ref: RowRef, work: () => Promise<T>) =>
    locks.within(nameOf(ref, ref.partition), work);
  // A moving row has two slices.
  const ownerOf = ({ table, partition, passage }: RowRef) =>
    passage === undefined ? threads.workerOf(sliceOfPartition(table, partition)) : threads.self;
  const writerOf = (ref: RowRef) =>
    threads.workerOf(sliceOfPartition(ref.table, writtenPartitionOf(ref)));
  const held = <T>(ref: RowRef, work: () => Promise<T>) => {
    const owner = writerOf(ref);
    if (owner === threads.self) return work();
    return holds.whileHeld(owner, nameOf(ref, writtenPartitionOf(ref)), work);
  };
  const writeHere = (ref: RowRef, value: RowValue | undefined, options?: WriteOptions) =>
    value === undefined ? local.delete(ref, options) : local.put(ref, value, options);
  const writeAsOwner = (ref: RowRef, value: RowValue | undefined, options?: WriteOptions) =>
    threads.running === 1
      ? writeHere(ref, value, options)
      : holds.write(nameOf(ref, writtenPartitionOf(ref)), () => writeHere(ref, value, options));
  const write = (ref: RowRef, value: RowValue | undefined, options?: WriteOptions) => {
    const here = () => held(ref, () => writeHere(ref, value, options));
    if (options?.resume !== undefined) return locked(ref, here);
    const owner = writerOf(ref);
    const atOwner = (underLock: Owner['underLock']) =>
      owner === threads.self
        ? writeAsOwner(ref, value, options)
        : writeAt({ threads, owner, underLock, clock }, ref, value, options);
    if (ref.passage === undefined) return atOwner(() => locked(ref, here));
    return locked(ref, () => atOwner(here));
  };
  serveRows({ threads, clock }, local, writeAsOwner);
  return {
    get: (ref, want) => {
      const owner = ownerOf(ref);
      if (owner === threads.self || want?.checksHandoffs) return local.get(ref, want);
      return threads
        .call<PackedRow | undefined>(owner, 'get', [packRef(ref), want?.body === true])
        .then((row) => unpackRow(ref, row));
    },
    lookUp: (ref, want) => {
      const owner = ownerOf(ref);
      if (owner === threads.self) return local.lookUp(ref, want);
      return threads.call(owner, 'look up', [packRef(ref), want?.body === true]);
    },
    put: write,
    delete: (ref, options) => write(ref, undefined, options),
    update: (ref, change, options) =>
      locked(ref, () => held(ref, () => local.update(ref, change, options))),
    putAt: local.putAt.bind(local),
    list: local.list.bind(local),
    totals: local.totals.bind(local),
    checkHandoffs: local.checkHandoffs.bind(local),
    raiseFence: local.raiseFence.bind(local),
    carry: local.carry.bind(local),
  };
}

const nameOf = ({ table, sort }: RowRef, partition: string) => `${table}\0${partition}\0${sort}`;

/** Workers at the neighboring step of a move send plain writes to the owner of the same shard. */
const writtenPartitionOf = ({ partition, passage }: RowRef) =>
  passage === undefined || passage.step === 'detect' ? partition : passage.to;

interface Owner {
  readonly threads: ThreadCalls;
  readonly clock: Clock;
  readonly owner: number;
  underLock(): Promise<WriteOutcome>;
}

/** Calls `allow` once, before sending the row, and passes on the wall time, which threads share. */
async function writeAt(
  { threads, clock, owner, underLock }: Owner,
  ref: RowRef,
  value: RowValue | undefined,
  { allow, frees }: WriteOptions = {},
): Promise<WriteOutcome> {
  const allowedUs = allow && clock.nowUs();
  allow?.(inEpoch({ timeUs: 0, coordinator: 0 }, ref.epoch ?? 0));
  const packed = value && [value.meta, value.bytes, value.body, value.heldSinceUs];
  const values = [packRef(ref), packed, frees, allowedUs];
  const written = await threads.call<Written>(owner, 'put', values);
  if (written[0] === 'ask-again') return await underLock();
  if (written[0] === 'interrupted') throw new InterruptedWrite(written[1]);
  return { version: unpackVersion(written[1]), previous: unpackRow(ref, written[2]) };
}

function serveRows(
  { threads, clock }: Pick<Owner, 'threads' | 'clock'>,
  local: Tables,
  write: (ref: RowRef, value: RowValue | undefined, how: WriteOptions) => Promise<WriteOutcome>,
): void {
  threads.offer('get', (ref: PackedRef, body: boolean) =>
    local.get(unpackRef(ref), { body }).then(packRow),
  );
  threads.offer('look up', (ref: PackedRef, body: boolean) =>
    local.lookUp(unpackRef(ref), { body }),
  );
  threads.offer(
    'put',
    (packed: PackedRef, value?: PackedValue, frees = false, allowedUs?: number) => {
      const ref = unpackRef(packed);
      const epoch = ref.passage?.epoch ?? ref.epoch ?? 0;
      const allow = (version?: Version) => {
        const isLate =
          allowedUs !== undefined && Math.abs(clock.nowUs() - allowedUs) > allowedForUs;
        if (isLate || epochOf(version) > epoch) throw new RetryAtCaller();
      };
      const row = value && {
        meta: value[0],
        bytes: value[1],
        body: value[2],
        heldSinceUs: value[3],
      };
      const done = (outcome: WriteOutcome) => {
        if (row !== undefined) giveBack(row.body);
        return packOutcome(outcome);
      };
      return write(ref, row, { allow, frees }).then(done, packFailure);
    },
  );
}

function packOutcome({ version, previous }: WriteOutcome): Written {
  return ['done', packVersion(version), packRow(previous)];
}

function packFailure(error: unknown): Written {
  if (error instanceof RetryAtCaller) return ['ask-again'];
  if (error instanceof InterruptedWrite) return ['interrupted', error.attempts];
  throw error;
}
