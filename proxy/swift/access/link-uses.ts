/** The time at which each temporary URL key and share link last admitted a request. */
import { LRUCache } from 'lru-cache';
import { messageOf } from '#common';
import type { Records } from '#objects';
import type { SwiftServices } from '../swift-request.ts';

/** A worker writes a credential's record at most once in this time. */
const everyMs = 600_000;
const notedMax = 10_000;

export const useRecordOf = (id: string) => ({ kind: 'link-use', owner: '', name: id });

/** An earlier key may have had the same ID, so a use before `createdMs` does not count. */
export async function findLinkUseMs(records: Records, id: string, createdMs = 0) {
  const atMs = Number(await records.find(useRecordOf(id)));
  return atMs >= createdMs ? atMs : undefined;
}

/** The request does not wait for the write. */
export function linkUseNotes({ objects, clock, log }: SwiftServices): (id: string) => void {
  let noted: LRUCache<string, number> | undefined;
  return (id) => {
    noted ??= new LRUCache({ max: notedMax });
    const nowMs = clock.monotonicMs();
    if (nowMs - (noted.get(id) ?? -Infinity) < everyMs) return;
    noted.set(id, nowMs);
    void objects.records
      .put(useRecordOf(id), String(Math.ceil(clock.latestUs() / 1000)))
      .catch((error) => log.info({ id }, `a link's use was not noted: ${messageOf(error)}`));
  };
}
