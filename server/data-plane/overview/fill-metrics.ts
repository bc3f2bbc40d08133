/** The figures of `status` on full disks, as metrics. */
import { type Clock, Gauge, type Logger, type Metrics, unlessLate } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { FillStatus } from '#membership/status/machine-types';

const figures: readonly (readonly [string, string, (fill: FillStatus) => number | null])[] = [
  [
    'pileus_capacity_fill_ratio',
    'How much of the space that Pileus can use is used, on the fullest disk.',
    ({ percent }) => percent / 100,
  ],
  [
    'pileus_capacity_full_in_seconds',
    'Time until the first disk is full. Absent without a forecast.',
    ({ fullInSeconds }) => fullInSeconds,
  ],
  [
    'pileus_capacity_other_bytes',
    'Space on the disks that other programs and the file systems themselves take.',
    ({ otherBytes }) => otherBytes,
  ],
  [
    'pileus_capacity_warning',
    '1 while `pileus status` warns of disks that are filling up.',
    ({ warning }) => (warning === null ? 0 : 1),
  ],
];

const reuseMs = 15_000;
const waitMsMax = 1_000;

/** Returns what a scrape calls first. It waits briefly, since `status` asks every machine. */
export function meterFill(
  status: () => Promise<CloudStatus>,
  { metrics, clock, log }: { metrics: Metrics; clock: Clock; log: Logger },
): () => Promise<void> {
  let fill: FillStatus | undefined;
  let dueMs = Number.NEGATIVE_INFINITY;
  for (const [name, help, figureOf] of figures)
    new Gauge({
      name,
      help,
      registers: [metrics],
      collect() {
        const value = fill === undefined ? null : figureOf(fill);
        if (value === null) this.remove();
        else this.set(value);
      },
    });
  const measure = async () => {
    dueMs = Number.POSITIVE_INFINITY;
    try {
      fill = (await status()).capacity.fill;
    } catch (error) {
      fill = undefined;
      log.warn({ err: error }, 'the metrics lack the fill of the disks');
    }
    dueMs = clock.monotonicMs() + reuseMs;
  };
  return async () => {
    if (clock.monotonicMs() >= dueMs) await unlessLate(clock, waitMsMax, measure());
  };
}
