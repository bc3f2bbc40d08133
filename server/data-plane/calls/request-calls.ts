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

export class RequestCalls {
  readonly local: RequestPeer & RefusalPeer;
  /** Set while this machine is a member of a cluster. */
  members: Members | undefined;

  constructor(log: RequestLog) {
    this.local = {
      search: (query) => log.search(query),
      tally: () => log.tally(),
      find: (id) => findRefusal(log, id),
    };
  }

  calls(): Handlers<'refusal-show' | 'request-'> {
    return {
      'refusal-show': ({ id }) => this.showRefusal(id),
      'request-machine-list': async () => [
        this.members?.self ?? '',
        ...(this.members?.others() ?? []),
      ],
      'request-list': ({ machine, ...query }) =>
        // A search may have begun before this machine had a name.
        this.members === undefined || [this.members.self, ''].includes(machine)
          ? this.local.search(query)
          : this.members.ask(machine, (peer) => peer.search(query)),
      'request-stats': async () => {
        const [own, { answers, silent }] = await Promise.all([
          this.local.tally(),
          this.askOthers((peer) => peer.tally()),
        ]);
        return { ...ratesOf([own, ...answers.map(({ answer }) => answer)]), silent };
      },
    };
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
