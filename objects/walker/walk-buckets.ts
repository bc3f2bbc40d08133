/**
 * Work that visits its buckets again in every round. The round's position is stored now and then,
 * and a bucket's position after each page but the last (docs/formats/object-row.md).
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { sumOf } from '#common';
import type { ContainerName } from '../containers/container-name.ts';
import type { Container } from '../containers/container-service.ts';
import type { ObjectService } from '../object-store.ts';
import {
  type BucketJob,
  type BucketTask,
  BucketWalker,
  type Skipped,
  type TaskQueue,
  type Visit,
  type WalkerParts,
} from './bucket-walker.ts';

/** Where a bucket's next page begins. Empty for the first. */
export type Marker = readonly string[];

export interface RecurringJob extends Omit<BucketJob<unknown>, 'queue' | 'visit'> {
  /** Yields the buckets in a fixed order. */
  buckets(after: ContainerName | undefined, skipped: Skipped): AsyncIterable<ContainerName>;
  /** Returns the next marker, or undefined after the last page. */
  visitPage(visit: Visit, marker: Marker): Promise<Marker | undefined>;
  /** Estimates the progress. Buckets count equally, and a large bucket advances by page. */
  readonly estimate?: { buckets(): Promise<number>; pages(container: Container): Promise<number> };
}

export interface RecurringParts extends WalkerParts {
  readonly objects: Pick<ObjectService, 'containers' | 'workIndex' | 'records'>;
}

const Position = Type.Object({
  containerId: Type.Optional(Type.String()),
  marker: Type.Array(Type.String()),
  pages: Type.Number(),
  pagesTotal: Type.Optional(Type.Number()),
});
type Position = Static<typeof Position>;
export type RecurringWalker = BucketWalker<Position>;

const RoundPosition = Type.Object({
  /** The round resumes with this bucket, after `buckets` others. */
  place: Type.Object({ account: Type.String(), name: Type.String() }),
  buckets: Type.Optional(Type.Number()),
  /** Lifecycle of release 0.5.0 and earlier has the bucket's position here. */
  phase: Type.Optional(Type.String()),
  marker: Type.Optional(Type.Array(Type.String())),
});

const start: Position = { marker: [], pages: 0 };
const unstoredBucketsMax = 100;

export function walkBuckets(parts: RecurringParts, job: RecurringJob): RecurringWalker {
  return new BucketWalker(parts, {
    ...job,
    queue: recurringQueue(parts, job),
    visit: async (visit, { marker, pages, pagesTotal }) => {
      const next = await job.visitPage(visit, marker);
      if (next === undefined) return undefined;
      const total = pagesTotal ?? (await job.estimate?.pages(visit.container));
      const position = { containerId: visit.container.id, marker: [...next], pages: pages + 1 };
      return total === undefined ? position : { ...position, pagesTotal: total };
    },
  });
}

function recurringQueue({ objects }: RecurringParts, job: RecurringJob): TaskQueue<Position> {
  const { workIndex, records } = objects;
  const taskOf = (bucket: ContainerName) => ({ key: `${bucket.account}/${bucket.name}`, bucket });
  const recordOf = ({ key }: BucketTask) => ({ kind: 'bucket-walk', owner: job.name, name: key });
  const store = (task: BucketTask, position: Position) =>
    records.put(recordOf(task), JSON.stringify(position), { frees: true });
  let listed = 0;
  let total: number | undefined;
  return {
    async *list(skipped) {
      const text = (await workIndex.readCursor(job.name)) ?? '';
      const stored: unknown = JSON.parse(text || 'null');
      const resumed = Value.Check(RoundPosition, stored) ? stored : undefined;
      let isStored = text !== '';
      listed = resumed?.buckets ?? 0;
      total = await job.estimate?.buckets();
      if (resumed !== undefined) {
        const { place, phase, marker = [] } = resumed;
        if (phase !== undefined)
          await store(taskOf(place), { ...start, marker: [phase, ...marker] });
        listed += 1;
        yield taskOf(place);
      }
      for await (const place of job.buckets(resumed?.place, skipped)) {
        if (listed > 0 && listed % unstoredBucketsMax === 0) {
          await workIndex.writeCursor(job.name, JSON.stringify({ place, buckets: listed }));
          isStored = true;
        }
        listed += 1;
        yield taskOf(place);
      }
      if (isStored) await workIndex.writeCursor(job.name, '');
    },
    read: async (task) => {
      const text = await records.find(recordOf(task));
      return text === undefined ? start : Value.Parse(Position, JSON.parse(text));
    },
    advance: async (task, from, to) => {
      if (to !== undefined) await store(task, to);
      else if (from !== start) await records.delete(recordOf(task));
    },
    containerIdOf: ({ containerId }) => containerId,
    progress: (unfinished) => {
      const left = ({ pages, pagesTotal = Number.POSITIVE_INFINITY }: Position) =>
        1 - pages / Math.max(pagesTotal, pages + 1);
      const done = Math.max(0, listed - sumOf(unfinished.map(left)));
      if (total === undefined) return { done, unit: 'buckets' };
      return { done: done / Math.max(total, listed, 1), total: 1 };
    },
  };
}
