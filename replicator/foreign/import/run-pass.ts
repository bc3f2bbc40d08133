/** One pass over the keys of the source and of the container, from the cursor on. */
import { compareUtf8, type Gate, inParallel, isFailure, messageOf } from '#common';
import { requestedDelayMs } from '#common/http/retry-after';
import { isSourceOutage, sourceFailure, sourceFailureCode } from '#objects';
import {
  type ActiveImport,
  type ImportProgress,
  listVersions,
  namesWithDeletions,
  type PassCounts,
  reconcileKey,
  type SourceKey,
  sourceKeys,
  sourcePages,
  type Throttle,
  walkedPages,
} from '#objects/for-replicator';
import { withBodies } from './with-bodies.ts';

export interface Pass {
  readonly active: ActiveImport;
  /** The import's cursor and tally advance together, after each batch. */
  readonly progress: ImportProgress;
  readonly throttle: Throttle;
  readonly slots: Gate;
  readonly signal: AbortSignal;
}

export const pauseMsMax = 300_000;
const pageMax = 1_000;
const batchMax = 100;
const inFlightMax = 8;
/** Keys whose bodies were fetched only wait for our own disks, whose syncs they share. */
const fetchedInFlightMax = 16;
const failuresMax = 10;
const textMax = 1_024;

export async function runPass(pass: Pass): Promise<void> {
  const { active, progress } = pass;
  pass.signal.throwIfAborted();
  if (progress.cursor === '') progress.pass.startedUs = active.context.clock.nowUs();
  const range = { prefix: '', delimiter: '', marker: progress.cursor, limit: pageMax };
  const list = progress.phase === 'verifying' ? walkedPages : sourcePages;
  const listed = sourceKeys(active, range, list);
  // A source's pages may be too small to fill the slots.
  const keys: SourceKey[] = [];
  for await (const page of progress.phase === 'copying' ? withBodies(active, listed) : listed) {
    keys.push(...page.filter((key) => key.prefix === undefined));
    while (keys.length >= batchMax || keys.some(isFetched))
      await runBatch(pass, keys.splice(0, batchMax));
  }
  if (keys.length > 0) await runBatch(pass, keys);
  await runBatch(pass, []);
}

/** Such a key holds memory, and must not wait for others. */
const isFetched = ({ history }: SourceKey): boolean => history.some(({ fetched }) => fetched);

/** Without keys, the batch covers the local names after the source's last key. */
async function runBatch(pass: Pass, keys: readonly SourceKey[]): Promise<void> {
  const { progress, signal, slots } = pass;
  const tally = structuredClone(progress.pass);
  const reconcile = async (some: readonly SourceKey[]) => {
    const names = some.map(({ name }) => name).sort(compareUtf8);
    const deleted = await namesWithDeletions(pass.active, names, { prefix: '', delimiter: '' });
    await inParallel(some, some.every(isFetched) ? fetchedInFlightMax : inFlightMax, (key) =>
      slots.within(() =>
        reconcileInto(pass, { ...key, hasDeletions: deleted.has(key.name) }, tally),
      ),
    );
  };
  signal.throwIfAborted();
  if (progress.phase === 'counting') for (const { history } of keys) count(tally, history);
  else await reconcile(keys);
  if (progress.phase === 'comparing' || progress.phase === 'verifying')
    for await (const names of onlyLocal(pass, keys))
      await reconcile(names.map((name) => ({ name, history: [] })));
  progress.pass = tally;
  progress.cursor = keys.at(-1)?.name ?? progress.cursor;
  progress.error = '';
  delete progress.isOutage;
}

function count(tally: PassCounts, history: SourceKey['history']): void {
  tally.keys = (tally.keys ?? 0) + Math.min(history.length, 1);
  tally.objects += history.length;
  for (const { size } of history) tally.bytes += size;
}

async function* onlyLocal(
  { active, progress }: Pass,
  keys: readonly SourceKey[],
): AsyncIterable<string[]> {
  const listed = new Set(keys.map(({ name }) => name));
  const end = keys.at(-1)?.name;
  for (let nameMarker = progress.cursor; ;) {
    const page = await listVersions(active.context, active.container, {
      nameMarker,
      limit: 2 * batchMax,
    });
    const names = [...new Set(page.entries.flatMap(({ name }) => name ?? []))];
    const within = names.filter((name) => end === undefined || compareUtf8(name, end) <= 0);
    yield within.filter((name) => !listed.has(name));
    if (!page.more || within.length < names.length) return;
    nameMarker = names.at(-1) ?? '';
  }
}

/** A key's failure is retried in the next pass. A source or cluster failure ends the batch. */
async function reconcileInto(
  { active, progress, throttle, signal }: Pass,
  key: SourceKey & { readonly hasDeletions: boolean },
  tally: PassCounts,
): Promise<void> {
  signal.throwIfAborted();
  try {
    const outcome = await reconcileKey(active, key, {
      throttle,
      hasDeletions: key.hasDeletions,
      verifies: progress.phase === 'verifying',
    });
    count(tally, outcome.history);
    tally.differences += outcome.differences;
    tally.superseded += outcome.superseded;
  } catch (error) {
    if (!isFailure(error) || isSourceOutage(error)) throw error;
    if (error.code !== sourceFailureCode && error.kind !== 'invalid' && error.kind !== 'conflict')
      throw error;
    // A source also sends `Retry-After` for one damaged object, which must not block later keys.
    const delayMs = Math.min(requestedDelayMs(error), pauseMsMax);
    if (delayMs > 0) {
      progress.error = messageOf(error);
      await active.context.clock.sleep(delayMs, signal);
    }
    if ((await active.source.inspect()) === undefined)
      throw sourceFailure(
        `The source bucket ${active.config.bucket} no longer exists. Restore it, or cancel the import`,
      );
    const failure = {
      name: key.name.slice(0, textMax),
      reason: messageOf(error).slice(0, textMax),
    };
    active.context.log.warn(
      { container: active.container.name, object: failure.name, reason: failure.reason },
      'cannot import an object',
    );
    count(tally, key.history);
    tally.failed += 1;
    if (tally.failures.length < failuresMax) tally.failures.push(failure);
  }
}
