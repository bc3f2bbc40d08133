/** The data plane's part of the dashboard overview: metrics history and forecasts. */

import { Counter, type Metrics, noteActivity, startJob } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import { readCounters } from '#core/dashboard/history/counters';
import { spans } from '#core/dashboard/history/history';
import { HistoryRecorder } from '#core/dashboard/history/history-recorder';
import { growthOf, reportOf } from '#core/dashboard/history/history-report';
import { readRecentLog } from '#core/dashboard/recent-log';
import type { DataFolder } from '#membership/folder/data-folder';
import type { Membership } from '#membership/membership';
import type { RingChange } from '#membership/ring/ring-change';
import { capacityOf } from '#membership/status/capacity';
import type { CloudStatus } from '#membership/status/cloud-status';
import { deviceStatuses } from '#membership/status/device-status';
import type { Census, CodingPolicy, ObjectService } from '#objects';
import type { TrafficCounts } from '#proxy/traffic';
import { expectedBytesPerSecond, type Replicator } from '#replicator';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';
import { replicationBacklog } from './replication-backlog.ts';
import { largestBuckets } from './usage-metrics.ts';

export interface OverviewParts {
  readonly folder: DataFolder;
  readonly membership: Membership;
  readonly change: RingChange;
  readonly replicator: Replicator;
  readonly objects: ObjectService;
  readonly census: Census;
  readonly growth: Objects['growth'];
  readonly policies: readonly CodingPolicy[];
  readonly traffic: TrafficCounts;
  status(): Promise<CloudStatus>;
  /** The sum over all workers. */
  allMetrics(): Promise<Metrics>;
}

export interface Overview {
  readonly recorder: HistoryRecorder;
  readonly calls: Handlers<
    'history' | 'load-list' | 'log-list' | 'forecast-' | 'replication-backlog' | 'largest-buckets'
  >;
}

export async function openOverview(
  parts: OverviewParts,
  { clock, metrics, random, log, observers, settings, machine }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Overview> {
  const { folder, membership, traffic } = parts;
  new Counter({
    name: 'pileus_proxy_bytes_total',
    help: 'Body bytes of successful S3 and Swift requests.',
    labelNames: ['direction'],
    registers: [metrics],
    collect() {
      const { incomingBytes, outgoingBytes } = traffic.total;
      this.reset();
      this.inc({ direction: 'received' }, incomingBytes);
      this.inc({ direction: 'sent' }, outgoingBytes);
    },
  });
  const run = random.bytes(8).toString('hex');
  const recorder = new HistoryRecorder({
    path: folder.path('state', 'metrics-history.json'),
    disk: folder.disk,
    clock,
    log,
    reading: async () => ({ run, counts: await readCounters(await parts.allMetrics()) }),
    load: machine.readLoad,
    usedBytes: async () => capacityOf(membership.map.ring, await deviceStatuses(parts)).usedBytes,
  });
  await recorder.load();
  parts.growth.bytesPerSecond = () => growthOf(recorder.history)?.bytes_per_second;
  const job = startJob(
    { name: 'metrics history', step: () => recorder.sample().then(() => 'idle') },
    { clock, log, observers, restRatio: 0, idleMs: spans.minutes.stepS * 1_000, isPoll: true },
  );
  opened.defer(() => job.stop().then(() => recorder.save()));
  const limits = {
    partitionsMax: settings.cloud.waveMovesMax,
    bytesPerSecond: expectedBytesPerSecond(settings.replicator),
  };
  return {
    recorder,
    calls: {
      history: async ({ span }) => {
        // Someone is watching the graphs, which need their usual samples.
        noteActivity(observers);
        return reportOf(recorder.history, span, Math.floor(clock.latestUs() / 1e6));
      },
      'load-list': async () => recorder.loads.report(),
      'log-list': ({ level }) =>
        readRecentLog(folder.disk, folder.path('log', 'pileus.log'), level),
      'forecast-loss': async (loss) =>
        (await import('#membership/status/forecasts')).forecastLoss(parts, loss),
      'forecast-code': async (request) =>
        (await import('#membership/status/forecasts')).forecastCode(parts, request),
      'forecast-join': async ({ deviceBytes }) => {
        const { forecastJoin } = await import('#membership/record/join-forecast');
        return await forecastJoin({ ...parts, ...limits }, deviceBytes);
      },
      'largest-buckets': ({ limit }) => largestBuckets(parts.census, limit),
      'replication-backlog': (request) => replicationBacklog(parts.objects, request),
    },
  };
}
