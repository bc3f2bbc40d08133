/** One build task per process, so that each store has its own LevelDB compaction thread. */
import {
  type Bucket,
  type BucketQuery,
  fillStore,
  readBuckets,
  type StoreFillOptions,
} from './fill-store.ts';

export type BuilderTask = { readonly read: BucketQuery } | { readonly fill: StoreFillOptions };

export interface BuilderMessage {
  readonly buckets?: readonly Bucket[];
  /** Objects processed since the last message. */
  readonly objects?: number;
}

const send = (message: BuilderMessage) => new Promise((sent) => process.send?.(message, sent));

process.once('disconnect', () => process.exit(1));
process.once('message', async (task: BuilderTask) => {
  if ('read' in task) await send({ buckets: await readBuckets(task.read) });
  else await fillStore(task.fill, (objects) => void send({ objects }));
  process.exit(0);
});
