/** A request log on a disk in memory, with the recorder of one worker. */
import { type Clock, createMetrics, defaultsOf, silentLogger, systemClock } from '#common';
import { MemoryDisk } from '#common/memory-disk';
import { SlowCalls } from '#common/work/slow-calls';
import { type RequestRecord, requestStreams } from '../request-log/blocks.ts';
import type { RequestFilter } from '../request-log/filter.ts';
import { RequestRecorder } from '../request-log/recorder.ts';
import { RequestLog } from '../request-log/request-log.ts';
import { byTime, type RequestPage } from '../request-log/search.ts';
import { type ProxySettings, proxySettings } from '../settings.ts';

export function memoryRequestLog(given: Partial<ProxySettings> = {}, clock: Clock = systemClock) {
  const [disk, metrics, slowCalls] = [new MemoryDisk(), createMetrics(), new SlowCalls()];
  const path = '/log/requests';
  const log: RequestLog = new RequestLog({
    disk,
    path,
    settings: { ...defaultsOf(proxySettings), ...given },
    reserveBytes: 64 * 1024 ** 2,
    clock,
    log: silentLogger,
    metrics,
    collect: () => recorder.flush(),
  });
  const recorder = new RequestRecorder({ clock, slowCalls, keep: log.keep });
  const find = async (filter: RequestFilter = {}): Promise<RequestRecord[]> => {
    const records: RequestRecord[] = [];
    for (const stream of requestStreams)
      for (let page: RequestPage | undefined; page?.isLast !== true; records.push(...page.records))
        page = await log.search({ stream, filter, from: page?.next, limit: 100 });
    return records.sort(byTime);
  };
  return { disk, path, metrics, slowCalls, log, recorder, find };
}
