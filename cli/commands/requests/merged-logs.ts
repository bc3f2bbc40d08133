/** Reads the request logs of several machines as one, in order of time. */
import { isFailure } from '#common/failure';
import { type RequestRecord, type RequestStream, requestStreams } from '#proxy/request-log/blocks';
import type { RequestFilter } from '#proxy/request-log/filter';
import {
  byTime,
  type LogPosition,
  type RequestPage,
  type RequestQuery,
} from '#proxy/request-log/search';

export interface RequestLogs {
  /** A machine outside a cluster has an empty name. */
  readonly machines: readonly string[];
  /** The further machines that there are now. */
  others?(): Promise<readonly string[]>;
  search(machine: string, query: RequestQuery): Promise<RequestPage>;
}

export type FoundRequest = RequestRecord & { readonly machine: string };

/** One stream of one machine, and how far it has been read. */
export interface Source {
  readonly machine: string;
  readonly stream: RequestStream;
  from?: LogPosition | undefined;
  /** The source's older records are not wanted, but the source has not said where they end. */
  sinceMs?: number | undefined;
  oldestMs?: number | undefined;
  dropped: number;
  /** Why the machine's last answer is missing. */
  failure?: string | undefined;
}

const pageLimit = 1_000;

export class MergedLogs {
  readonly sources: Source[] = [];
  private readonly logs: RequestLogs;
  private readonly filter: RequestFilter;
  /** When `last` was called. */
  private lastMs: number | undefined;

  constructor(logs: RequestLogs, filter: RequestFilter) {
    this.logs = logs;
    this.filter = filter;
    this.add(logs.machines);
  }

  /** Includes the members that have joined since. */
  async addNewMachines(): Promise<void> {
    this.add((await this.logs.others?.()) ?? []);
  }

  /** The last matches, oldest first. `onward` then continues with later requests. */
  async last(count: number, nowMs = Date.now()): Promise<FoundRequest[]> {
    this.lastMs = nowMs;
    // An ID has only one match, so the other sources need not be read to their end.
    let isFound = false;
    const lists = this.sources.map(async (source) => {
      const found: FoundRequest[][] = [];
      let left = count;
      let from: LogPosition | undefined;
      do {
        const limit = Math.min(Math.max(left, 1), pageLimit);
        const page = await this.read(source, { from, limit, isBackward: true });
        if (page === undefined && source.from === undefined) source.sinceMs = nowMs;
        if (page === undefined) break;
        source.from ??= page.end ?? page.next;
        found.push(page.records);
        left -= page.records.length;
        isFound ||= this.filter.id !== undefined && left < count;
        from = page.isLast ? undefined : page.next;
      } while (from !== undefined && left > 0 && !isFound);
      return found.reverse().flat();
    });
    const all = (await Promise.all(lists)).flat().sort(byTime);
    return all.slice(Math.max(0, all.length - count));
  }

  /** All further matches, until every log is at its end. Holds one page of each source. */
  async *onward(): AsyncGenerator<FoundRequest[], void, undefined> {
    const unfinished = new Map<Source, string>(this.sources.map((source) => [source, '']));
    let held: FoundRequest[] = [];
    let reached = '';
    while (unfinished.size > 0) {
      const behind = [...unfinished].filter(([, time]) => time <= reached);
      const pages = behind.map(async ([source, time]) => {
        const page = await this.read(source, { from: source.from, limit: pageLimit });
        source.from = page?.next ?? source.from;
        if (page === undefined || page.isLast) unfinished.delete(source);
        else unfinished.set(source, page.records.at(-1)?.time ?? time);
        return page?.records ?? [];
      });
      held = [...held, ...(await Promise.all(pages)).flat()].sort(byTime);
      // A source that is not finished may still have records after the time that it has reached.
      const [earliest] = [...unfinished.values()].sort();
      reached = earliest ?? '';
      const isDue = ({ time }: FoundRequest) => earliest === undefined || time <= earliest;
      yield held.filter(isDue);
      held = held.filter((one) => !isDue(one));
    }
  }

  private add(machines: readonly string[]): void {
    for (const machine of machines)
      if (!this.sources.some((source) => source.machine === machine))
        for (const stream of requestStreams)
          this.sources.push({ machine, stream, sinceMs: this.lastMs, dropped: 0 });
  }

  private async read(source: Source, part: Omit<RequestQuery, 'stream' | 'filter'>) {
    const { machine, stream, sinceMs } = source;
    const filter = sinceMs === undefined ? this.filter : { ...this.filter, sinceMs };
    try {
      const page = await this.logs.search(machine, { ...part, stream, filter });
      source.failure = undefined;
      source.oldestMs ??= page.oldestMs;
      source.dropped += page.dropped;
      return { ...page, records: page.records.map((record) => ({ ...record, machine })) };
    } catch (error) {
      // Without the first machine, no other machine can be asked.
      if (!isFailure(error) || machine === this.logs.machines[0]) throw error;
      source.failure = error.message;
      return undefined;
    }
  }
}
