/** Aborts incomplete multipart uploads. */
import { inParallel } from '#common';
import { hasSameRules, isConcurrentChange } from './actions.ts';
import { dayMsOf, hasPassed, type LifecycleContext, pageMax } from './context.ts';
import type { PhasePage } from './phase-page.ts';
import { commonPrefix, dueMs } from './rule-match.ts';

/** Each abort also deletes its parts, several at a time. */
const abortsInFlightMax = 16;

export async function expireUploads(
  context: LifecycleContext,
  { container, rules, marker }: PhasePage,
): Promise<readonly string[] | undefined> {
  const acting = rules.filter(({ abortDays }) => abortDays !== undefined);
  if (acting.length === 0) return undefined;
  const { uploads } = context.objects;
  const [nameMarker, uploadIdMarker] = marker;
  const page = await uploads.list(container, {
    limit: pageMax,
    ...commonPrefix(acting),
    ...(nameMarker === undefined ? {} : { nameMarker }),
    ...(uploadIdMarker === undefined ? {} : { uploadIdMarker }),
  });
  const entries = page.entries.flatMap((entry) => (entry.prefix === undefined ? [entry] : []));
  await inParallel(entries, abortsInFlightMax, async ({ name, uploadId, startedUs }) => {
    const isDue = acting.some(
      ({ filter, abortDays = 0 }) =>
        name.startsWith(filter.prefix) &&
        hasPassed(context, dueMs({ days: abortDays }, startedUs / 1000, dayMsOf(context))),
    );
    if (isDue) await abort(context, { container, name, uploadId });
  });
  const last = entries.at(-1);
  return page.more && last !== undefined ? [last.name, last.uploadId] : undefined;
}

async function abort(
  { objects, requests }: LifecycleContext,
  ref: Parameters<LifecycleContext['objects']['uploads']['abort']>[0],
): Promise<void> {
  try {
    const { account, name } = ref.container;
    if (!hasSameRules(ref.container, await objects.containers.open(account, name))) return;
    await objects.uploads.abort(ref);
    requests?.addExpiry({
      action: 'AbortMultipartUpload',
      account,
      bucket: name,
      object: ref.name,
    });
  } catch (error) {
    if (!isConcurrentChange(error)) throw error;
  }
}
