/** Checks a lifecycle deletion against the state that the compare-and-set confirms. */
import { ruleNoLongerApplies } from '../conditions.ts';
import type { DeleteOptions } from '../object-service.ts';
import { forgottenRollbackEndUs } from './history.ts';
import type { NameVersions } from './name-versions.ts';
import type { Entry } from './version-rows.ts';
import { currentUntilField } from './versioning.ts';

export async function checkDeletionRule(
  versions: NameVersions,
  { onlyIf, newerCountedMax = 0 }: Pick<DeleteOptions, 'onlyIf' | 'newerCountedMax'>,
  { found, top }: { readonly found: Entry | undefined; readonly top: Entry | undefined },
): Promise<void> {
  if (onlyIf === undefined) return;
  if (found === undefined || found.version.kind === 'absence') throw ruleNoLongerApplies();
  const { order, kind } = found.version;
  const isLatest = order === top?.version.order;
  const isDeleteMarker = kind === 'marker';
  let noncurrentSinceUs: number | undefined;
  let newerNoncurrent = 0;
  if (!isLatest)
    for await (const { info, version } of versions.all(order)) {
      noncurrentSinceUs ??= info.modifiedUs;
      if (newerNoncurrent === newerCountedMax) break;
      if (version.order !== top?.version.order) newerNoncurrent += 1;
    }
  if (noncurrentSinceUs !== undefined)
    noncurrentSinceUs = Math.max(
      noncurrentSinceUs,
      await rollbackEndUs(versions, order, top),
      Number(found.info.system[currentUntilField] ?? 0),
    );
  const isExpiredMarker =
    isLatest &&
    isDeleteMarker &&
    (await versions.first(({ version }) => version.order !== order)) === undefined;
  const { container } = versions.ref;
  const facts = { container, info: found.info, isLatest, isDeleteMarker, isExpiredMarker };
  if (!onlyIf({ ...facts, noncurrentSinceUs, newerNoncurrent })) throw ruleNoLongerApplies();
}

/** Until when a version was current again, which may be long after its successor. 0 if never. */
async function rollbackEndUs(
  versions: NameVersions,
  order: string,
  top: Entry | undefined,
): Promise<number> {
  const past = top?.past ?? [];
  const at = past.findLastIndex(([, , named]) => named === order);
  const fromUs = past[at]?.[0];
  // A forgotten rollback may have been to any version.
  if (fromUs === undefined) return forgottenRollbackEndUs(past);
  const untilUs = past[at + 1]?.[0] ?? versions.context.clock.latestUs();
  for await (const { info } of versions.all(order))
    if (info.modifiedUs > fromUs) return Math.min(info.modifiedUs, untilUs);
  return untilUs;
}
