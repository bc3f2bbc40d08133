/** `status` as metrics: health, problems, machines and full disks. */
import { type Clock, Gauge, type Logger, type Metrics, unlessLate } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import { describeProblems } from '#membership/status/problem-kinds';

export type MeteredStatus = Pick<
  CloudStatus,
  'healthy' | 'degraded' | 'problems' | 'problemDetails'
> & {
  readonly machines: readonly Pick<CloudStatus['machines'][number], 'name' | 'kind' | 'state'>[];
  readonly capacity: Pick<CloudStatus['capacity'], 'fill'>;
};

/** Samples with the same labels are added. */
type Sample = readonly [labels: Record<string, string>, value: number | boolean];

interface Figure {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
  samples(status: MeteredStatus): readonly Sample[];
}

const only = (value: number | boolean | null | undefined): Sample[] =>
  value === null || value === undefined ? [] : [[{}, value]];

const figures: readonly Figure[] = [
  {
    name: 'pileus_healthy',
    help: '1 while `pileus status` reports the cloud as healthy.',
    samples: ({ healthy }) => only(healthy),
  },
  {
    name: 'pileus_degraded',
    help: '1 while the cloud is not healthy, but serves all requests.',
    samples: ({ degraded }) => only(degraded),
  },
  {
    name: 'pileus_problem',
    help: 'The number of problems that `pileus status` lists about a subject. Absent without any.',
    labelNames: ['kind', 'subject'],
    samples: ({ problems, problemDetails }) =>
      describeProblems(problems, problemDetails).map(({ kind, subject = '' }) => [
        { kind, subject },
        1,
      ]),
  },
  {
    name: 'pileus_node_up',
    help: '0 for a member, storage node or compute host that is down.',
    labelNames: ['node', 'kind'],
    samples: ({ machines }) =>
      machines.map(({ name, kind, state }) => [{ node: name, kind }, state !== 'down']),
  },
  {
    name: 'pileus_capacity_fill_ratio',
    help: 'How much of the space that Pileus can use is used, on the fullest disk.',
    samples: ({ capacity: { fill } }) => only(fill && fill.percent / 100),
  },
  {
    name: 'pileus_capacity_fullest_disk_info',
    help: 'Always 1; one series for each device on the fullest disk.',
    labelNames: ['node', 'device'],
    samples: ({ capacity: { fill } }) =>
      fill?.devices.map((device) => [{ node: fill.node, device }, 1]) ?? [],
  },
  {
    name: 'pileus_capacity_full_in_seconds',
    help: 'Time until the first disk is full. Absent without a forecast.',
    samples: ({ capacity }) => only(capacity.fill?.fullInSeconds),
  },
  {
    name: 'pileus_capacity_other_bytes',
    help: 'Space on the disks that other programs and the file systems themselves take.',
    samples: ({ capacity }) => only(capacity.fill?.otherBytes),
  },
  {
    name: 'pileus_capacity_warning',
    help: '1 while `pileus status` warns of disks that are filling up.',
    samples: ({ capacity: { fill } }) => only(fill && fill.warning !== null),
  },
];

const reuseMs = 15_000;
const waitMsMax = 1_000;
/** Longer than a member waits for the controller's status. */
const answerMsMax = 30_000;

/** A cloud that cannot tell its status must not go on looking healthy. */
const unknown: MeteredStatus = {
  healthy: false,
  degraded: false,
  problems: [''],
  machines: [],
  capacity: {},
};

/**
 * Returns what a scrape calls first. That function waits briefly, since `status` asks every
 * machine.
 */
export function meterStatus(
  status: () => Promise<MeteredStatus>,
  { metrics, clock, log }: { metrics: Metrics; clock: Clock; log: Logger },
): () => Promise<void> {
  let latest: MeteredStatus | undefined;
  let dueMs = Number.NEGATIVE_INFINITY;
  for (const { samples, ...described } of figures)
    new Gauge({
      ...described,
      registers: [metrics],
      collect() {
        this.reset();
        // A gauge without labels is reset to 0, which would be a statement.
        if (described.labelNames === undefined) this.remove();
        for (const [labels, value] of latest ? samples(latest) : [])
          this.inc(labels, Number(value));
      },
    });
  const measure = async () => {
    dueMs = Number.POSITIVE_INFINITY;
    try {
      latest = await unlessLate(clock, answerMsMax, status());
      if (latest === undefined) log.warn('the metrics lack the status, which takes too long');
    } catch (error) {
      latest = undefined;
      log.warn({ err: error }, 'the metrics lack the status');
    }
    latest ??= unknown;
    dueMs = clock.monotonicMs() + reuseMs;
  };
  return async () => {
    if (clock.monotonicMs() >= dueMs) await unlessLate(clock, waitMsMax, measure());
  };
}
