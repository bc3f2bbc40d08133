/** The rates of the last seconds by project, bucket and key, from the request log's own blocks. */
import type { Clock } from '#common';
import { type Block, byLifecycle, type RequestRecord, recordsIn, textOf } from './blocks.ts';

export const ratesSpanMs = 10_000;
export const rateGroups = ['project', 'bucket', 'key'] as const;
export type RateGroup = (typeof rateGroups)[number];

const sums = [
  'requests',
  'received',
  'sent',
  'refused',
  'failed',
  'responseMs',
  'queueMs',
] as const;

/** Sums over the span, to which the sums of other machines can be added. */
export interface Tally extends Record<(typeof sums)[number], number> {
  readonly id: string;
  readonly name: string;
  project: string;
  user: string;
  slowestMs: number;
}

export type Tallies = Readonly<Record<RateGroup, readonly Tally[]>> & {
  readonly total: Tally;
  /** Only some of the requests were counted, and the sums are estimates. */
  readonly isSampled: boolean;
};

export interface RateRow {
  /** Empty for requests without a project, a bucket or a key. */
  readonly name: string;
  readonly project: string;
  readonly user: string;
  readonly requests_per_second: number;
  readonly received_bytes_per_second: number;
  readonly sent_bytes_per_second: number;
  /** Status 4xx except 404, and 5xx. */
  readonly client_errors_per_second: number;
  readonly server_errors_per_second: number;
  /** The time until the response began, without the wait for the request's body. */
  readonly latency_mean_ms: number;
  readonly latency_max_ms: number;
  readonly queue_mean_ms: number;
}

export interface RequestRates extends Readonly<Record<RateGroup, readonly RateRow[]>> {
  readonly span_seconds: number;
  readonly total: RateRow;
  readonly is_sampled: boolean;
}

/** More records are sampled, so that watching a flood adds little to it. */
const parsedMax = 20_000;
/** In bytes of JSON. After a larger block, the count yields to the event loop. */
const smallBlockBytes = 16 * 1024;
/** Limits the busiest rows of a group, and the rows with the most bytes. */
const rowsMax = 100;

const emptyTally = (id: string, name: string): Tally => ({
  id,
  name,
  project: '',
  user: '',
  requests: 0,
  received: 0,
  sent: 0,
  refused: 0,
  failed: 0,
  responseMs: 0,
  queueMs: 0,
  slowestMs: 0,
});

class Tallying {
  readonly total = emptyTally('', '');
  private readonly groups = {
    project: new Map<string, Tally>(),
    bucket: new Map<string, Tally>(),
    key: new Map<string, Tally>(),
  };

  of(group: RateGroup, id: string, name: string): Tally {
    const tally = this.groups[group].get(id) ?? emptyTally(id, name);
    this.groups[group].set(id, tally);
    return tally;
  }

  result(isSampled: boolean): Tallies {
    const busiest = (group: RateGroup) => {
      const all = [...this.groups[group].values()];
      const first = (size: (one: Tally) => number) =>
        all.sort((one, other) => size(other) - size(one)).slice(0, rowsMax);
      return [...new Set([...first((one) => one.requests), ...first((o) => o.received + o.sent)])];
    };
    const { total } = this;
    return {
      project: busiest('project'),
      bucket: busiest('bucket'),
      key: busiest('key'),
      total,
      isSampled,
    };
  }
}

export async function tallyBlocks(recent: readonly Block[], clock: Clock): Promise<Tallies> {
  const sinceMs = clock.nowUs() / 1000 - ratesSpanMs;
  const since = new Date(sinceMs).toISOString();
  const blocks = recent.filter(({ lastMs }) => lastMs >= sinceMs);
  const countIn = (some: readonly Block[]) => some.reduce((sum, { count }) => sum + count, 0);
  const step = Math.ceil(countIn(blocks) / parsedMax);
  const sample = blocks.filter((_, at) => at % step === 0);
  const weight = countIn(blocks) / countIn(sample);
  const tallying = new Tallying();
  for (const block of sample) {
    const json = textOf(block);
    for (const record of recordsIn(json))
      if (record.time >= since && record.api !== byLifecycle) count(tallying, record, weight);
    if (json.length > smallBlockBytes) await clock.sleep(1);
  }
  return tallying.result(step > 1);
}

function count(tallying: Tallying, record: RequestRecord, weight: number): void {
  const { project_id, account, bucket, key, status, received_bytes } = record;
  const project = record.project || project_id;
  const ofBucket = tallying.of('bucket', bucket && `${account}/${bucket}`, bucket);
  if (bucket !== '' && project_id !== '' && account.endsWith(project_id))
    ofBucket.project = project;
  // Requests with a token have no key, and are listed by their user.
  const ofKey = tallying.of('key', key || `${project_id}/${record.user_id}`, key);
  ofKey.project ||= project;
  ofKey.user ||= record.user;
  const ms = Math.max(0, record.response_ms - (received_bytes > 0 ? record.client_ms : 0));
  const ofProject = tallying.of('project', project_id, project);
  for (const tally of [tallying.total, ofProject, ofBucket, ofKey]) {
    tally.requests += weight;
    tally.received += weight * received_bytes;
    tally.sent += weight * record.sent_bytes;
    if (status >= 500) tally.failed += weight;
    else if (status >= 400 && status !== 404) tally.refused += weight;
    tally.responseMs += weight * ms;
    tally.queueMs += weight * record.queue_ms;
    tally.slowestMs = Math.max(tally.slowestMs, ms);
  }
}

/** Adds the tallies of several machines. The rows are in the order of their requests. */
export function ratesOf(machines: readonly Tallies[]): RequestRates {
  const tallying = new Tallying();
  for (const tallies of machines) {
    add(tallying.total, tallies.total);
    for (const group of rateGroups)
      for (const tally of tallies[group]) add(tallying.of(group, tally.id, tally.name), tally);
  }
  const all = tallying.result(machines.some(({ isSampled }) => isSampled));
  return {
    span_seconds: ratesSpanMs / 1000,
    is_sampled: all.isSampled,
    total: rowOf(all.total),
    project: all.project.map(rowOf),
    bucket: all.bucket.map(rowOf),
    key: all.key.map(rowOf),
  };
}

function add(sum: Tally, more: Tally): void {
  for (const name of sums) sum[name] += more[name];
  sum.slowestMs = Math.max(sum.slowestMs, more.slowestMs);
  sum.project ||= more.project;
  sum.user ||= more.user;
}

function rowOf(tally: Tally): RateRow {
  const rounded = (value: number) => Math.round(value * 100) / 100;
  const rate = (sum: number) => rounded((sum * 1000) / ratesSpanMs);
  const mean = (sum: number) => rounded(sum / (tally.requests || 1));
  return {
    name: tally.name,
    project: tally.project,
    user: tally.user,
    requests_per_second: rate(tally.requests),
    received_bytes_per_second: rate(tally.received),
    sent_bytes_per_second: rate(tally.sent),
    client_errors_per_second: rate(tally.refused),
    server_errors_per_second: rate(tally.failed),
    latency_mean_ms: mean(tally.responseMs),
    latency_max_ms: rounded(tally.slowestMs),
    queue_mean_ms: mean(tally.queueMs),
  };
}
