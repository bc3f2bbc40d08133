/** One pass over the keys of the source and of the container, from the cursor on. */
import { compareUtf8, type Gate, inParallel, isFailure, messageOf } from '#common';
import { requestedDelayMs } from '#common/http/retry-after';
import { sourceFailure, sourceFailureCode } from '#objects';
import {
  type ActiveImport,
  type ImportProgress,
  listVersions,
  type PassCounts,
  reconcileKey,
  type SourceKey,
  sourceKeys,
  type Throttle,
} from '#objects/for-replicator';

export interface Pass {
  readonly active: ActiveImport;
  /** Its cursor and tally advance together, after each batch. */
  readonly progress: ImportProgress;
  readonly throttle: Throttle;
  readonly slots: Gate;
  readonly signal: AbortSignal;
}

export const pauseMsMax = 300_000;
const pageMax = 1_000;
const batchMax = 100;
const inFlightMax = 8;
const failuresMax = 10;
const textMax = 1_024;

export async function runPass(pass: Pass): Promise<void> {
  const range = { prefix: '', delimiter: '', marker: pass.progress.cursor, limit: pageMax };
  for await (const page of sourceKeys(pass.active, range)) {
    const keys = page.filter((key) => key.prefix === undefined);
    for (let at = 0; at < keys.length; at += batchMax)
      await runBatch(pass, keys.slice(at, at + batchMax));
  }
  await runBatch(pass, []);
}

/** Without keys, it covers the local names after the source's last. */
async function runBatch(pass: Pass, keys: readonly SourceKey[]): Promise<void> {
  const { progress, signal, slots } = pass;
  const tally = structuredClone(progress.pass);
  const reconcile = (some: readonly SourceKey[]) =>
    inParallel(some, inFlightMax, (key) => slots.within(() => reconcileInto(pass, key, tally)));
  signal.throwIfAborted();
  if (progress.phase !== 'counting') await reconcile(keys);
  if (progress.phase === 'comparing' || progress.phase === 'verifying')
    for await (const names of onlyLocal(pass, keys))
      await reconcile(names.map((name) => ({ name, history: [] })));
  for (const { size } of keys.flatMap(({ history }) => history)) {
    tally.objects += 1;
    tally.bytes += size;
  }
  progress.pass = tally;
  progress.cursor = keys.at(-1)?.name ?? progress.cursor;
  progress.error = '';
}

async function* onlyLocal(
  { active, progress }: Pass,
  keys: readonly SourceKey[],
): AsyncIterable<string[]> {
  const listed = new Set(keys.map(({ name }) => name));
  const end = keys.at(-1)?.name;
  for (let nameMarker = progress.cursor; ; ) {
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
  key: SourceKey,
  tally: PassCounts,
): Promise<void> {
  signal.throwIfAborted();
  try {
    const outcome = await reconcileKey(active, key, {
      throttle,
      verifies: progress.phase === 'verifying',
    });
    tally.differences += outcome.differences;
    tally.superseded += outcome.superseded;
  } catch (error) {
    if (!isFailure(error)) throw error;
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
    tally.failed += 1;
    if (tally.failures.length < failuresMax) tally.failures.push(failure);
  }
}
