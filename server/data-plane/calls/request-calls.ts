/** `pileus requests`, `top` and `bucket access --request`: the request logs of all machines. */
import { Failure, isFailure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { LoggedRefusal, SilentMachine } from '#core/control/calls/request-call-table';
import {
  type RequestLog,
  type RequestPage,
  type RequestQuery,
  type RequestRecord,
  ratesOf,
  requestStreams,
  type Tallies,
} from '#proxy';

export interface RequestPeer {
  search(query: RequestQuery): Promise<RequestPage>;
  tally(): Promise<Tallies>;
}

export interface RefusalPeer {
  find(requestId: string): Promise<LoggedRefusal | undefined>;
}

export interface Members {
  readonly self: string;
  others(): readonly string[];
  /** Fails if the machine does not answer, or its release has no such service. */
  ask<T>(machine: string, call: (peer: RequestPeer & RefusalPeer) => Promise<T>): Promise<T>;
}

/** The logs of all machines of one region. */
export interface RegionPeer {
  machines(): Promise<readonly string[]>;
  search(machine: string, query: RequestQuery): Promise<RequestPage>;
}

export interface RegionLogs {
  names(): readonly string[];
  isReachable(region: string): boolean;
  of(region: string): RegionPeer;
}

export class RequestCalls {
  readonly ofRegion: RegionPeer = {
    machines: async () => [this.members?.self ?? '', ...(this.members?.others() ?? [])],
    search: (machine, query) =>
      // A search may have begun before this machine had a name.
      this.members === undefined || [this.members.self, ''].includes(machine)
        ? this.local.search(query)
        : this.members.ask(machine, (peer) => peer.search(query)),
  };
  readonly local: RequestPeer & RefusalPeer;
  /** Set while this machine is a member of a cluster. */
  members: Members | undefined;

  private readonly regions: () => RegionLogs | undefined;

  constructor(log: RequestLog, regions: () => RegionLogs | undefined) {
    this.regions = regions;
    this.local = {
      search: (query) => log.search(query),
      tally: () => log.tally(),
      find: (id) => findRefusal(log, id),
    };
  }

  calls(): Handlers<'refusal-show' | 'request-'> {
    return {
      'refusal-show': ({ id }) => this.showRefusal(id),
      'request-machine-list': () => this.ofRegion.machines(),
      'request-region-list': () => this.machinesElsewhere(),
      'request-list': ({ machine, ...query }) => {
        const [, name = '', region] = /^(?:(.*) of )?region (\S+)$/.exec(machine) ?? [];
        if (region === undefined) return this.ofRegion.search(machine, query);
        return this.askRegion(region, (peer) => peer.search(name, query));
      },
      'request-stats': async () => {
        const [own, { answers, silent }] = await Promise.all([
          this.local.tally(),
          this.askOthers((peer) => peer.tally()),
        ]);
        return { ...ratesOf([own, ...answers.map(({ answer }) => answer)]), silent };
      },
    };
  }

  /** A region that does not answer counts as one machine, whose search then fails. */
  private async machinesElsewhere(): Promise<string[]> {
    const lists = (this.regions()?.names() ?? []).map(async (region) => {
      const machines = await this.askRegion(region, (peer) => peer.machines()).catch(
        (error: unknown) => (isFailure(error, 'unreachable') ? [''] : Promise.reject(error)),
      );
      return machines.map((name) => `${name && `${name} of `}region ${region}`);
    });
    return (await Promise.all(lists)).flat();
  }

  private async askRegion<T>(region: string, call: (peer: RegionPeer) => Promise<T>): Promise<T> {
    const regions = this.regions();
    const silent = (cause?: unknown) => {
      const message = `Region ${region} does not answer, or runs a release before 0.8. See \`pileus region status\`, or run this command there`;
      return new Failure('unreachable', 'region-unreachable', message, { cause });
    };
    if (regions?.isReachable(region) !== true) throw silent();
    return await call(regions.of(region)).catch((error: unknown) => {
      throw isFailure(error) && error.kind !== 'bug' ? silent(error) : error;
    });
  }

  private async askOthers<T>(call: (peer: RequestPeer & RefusalPeer) => Promise<T>) {
    const answers: { machine: string; answer: T }[] = [];
    const silent: SilentMachine[] = [];
    const { members } = this;
    const asked = members?.others().map(async (machine) => {
      try {
        answers.push({ machine, answer: await members.ask(machine, call) });
      } catch (error) {
        if (!isFailure(error)) throw error;
        silent.push({ machine, reason: error.message });
      }
    });
    await Promise.all(asked ?? []);
    return { answers, silent };
  }

  private async showRefusal(id: string) {
    const own = await this.local.find(id);
    if (own !== undefined) return own;
    const { answers, silent } = await this.askOthers((peer) => peer.find(id));
    for (const { machine, answer } of answers) if (answer) return { ...answer, machine };
    const others =
      silent.length === 0
        ? ''
        : `. No answer came from ${silent.map(({ machine }) => machine).join(', ')}: run \`pileus logs refusals --grep ID\` there`;
    const message = `No refusal of request ${id} is logged. The request was not refused, or later requests have replaced it${others}`;
    throw new Failure('missing', 'refusal-missing', message);
  }
}

async function findRefusal(log: RequestLog, id: string): Promise<LoggedRefusal | undefined> {
  // The streams advance together, since the request is probably recent.
  let queries: RequestQuery[] = requestStreams.map((stream) => ({
    stream,
    filter: { id },
    isBackward: true,
    limit: 1,
  }));
  for (let [query] = queries; query !== undefined; [query] = queries) {
    const { records, next, isLast } = await log.search(query);
    if (records[0] !== undefined) return refusalOf(records[0]);
    queries = [...queries.slice(1), ...(isLast ? [] : [{ ...query, from: next }])];
  }
  return undefined;
}

function refusalOf(record: RequestRecord): LoggedRefusal | undefined {
  const { time, id, method, path = '', status, address, refusal, reason = '' } = record;
  return refusal && { time, request_id: id, method, path, status, address, ...refusal, reason };
}
