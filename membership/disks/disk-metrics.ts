/** Metrics of the disks and background jobs that this process reports. */
import { type Clock, Counter, Gauge, type Metrics } from '#common';
import type { DiskStatus, SmartStatus } from '#wire';
import type { RingDeviceStatus } from '../status/cloud-status.ts';
import type { NodeJob } from '../status/peer-work.ts';

type Labels = Readonly<Record<string, string>>;
/** An undefined value omits the series. */
type Sample = readonly [Labels, number | boolean | undefined];

interface Series {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

export function registerDiskMetrics(
  devices: () => Promise<readonly RingDeviceStatus[]>,
  metrics: Metrics,
): void {
  const declare = seriesOf(devices, metrics);
  const ofDevice = (
    name: string,
    help: string,
    more: readonly string[],
    samples: (device: RingDeviceStatus) => readonly Sample[],
  ) =>
    declare({ name, help, labelNames: ['node', 'device', ...more] }, (one) =>
      samples(one).map(([labels, value]) => [
        { node: one.node, device: one.name, ...labels },
        value,
      ]),
    );
  const ofDisk = (name: string, help: string, value: (disk: DiskStatus) => Sample[1]) =>
    ofDevice(name, help, [], ({ disk }) => [[{}, disk && value(disk)]]);
  const ofDrive = (name: string, help: string, value: (smart: SmartStatus) => Sample[1]) =>
    ofDevice(name, help, ['drive'], ({ disk }) =>
      (disk?.drives ?? []).map(({ path, smart }) => [{ drive: path }, smart && value(smart)]),
    );
  const identity = ['mount_point', 'block_device', 'drive', 'model', 'serial'];
  ofDevice(
    'pileus_disk_info',
    'Always 1; one series for each drive below a device.',
    identity,
    infoOf,
  );
  ofDevice(
    'pileus_disk_condition',
    'Always 1; the label `condition` is what `pileus status` shows.',
    ['condition'],
    (one) => [[{ condition: one.condition }, 1]],
  );
  ofDisk(
    'pileus_disk_set_aside',
    '1 while requests avoid an unhealthy disk.',
    (disk) => disk.isSetAside,
  );
  ofDisk(
    'pileus_disk_latency_seconds',
    'Mean duration of recent disk calls.',
    (disk) => disk.latencyUs / 1e6,
  );
  ofDisk(
    'pileus_disk_io_errors_total',
    'Disk calls that ended in an I/O error.',
    (disk) => disk.ioErrors,
  );
  ofDisk(
    'pileus_disk_timeouts_total',
    'How often the disk was found hung.',
    (disk) => disk.timeouts,
  );
  ofDrive(
    'pileus_disk_smart_passed',
    '0 if the drive fails its self-assessment.',
    (smart) => smart.passed,
  );
  ofDrive(
    'pileus_disk_smart_temperature_celsius',
    'Temperature of the drive.',
    (smart) => smart.temperatureCelsius,
  );
  ofDrive(
    'pileus_disk_smart_reallocated_sectors',
    'Remapped sectors.',
    (smart) => smart.reallocatedSectors,
  );
  ofDrive(
    'pileus_disk_smart_pending_sectors',
    'Unreadable sectors.',
    (smart) => smart.pendingSectors,
  );
  ofDrive('pileus_disk_smart_media_errors', 'Uncorrectable errors.', (smart) => smart.mediaErrors);
  ofDrive(
    'pileus_disk_smart_endurance_used_ratio',
    'Used share of the rated endurance.',
    ({ usedPercent }) => (usedPercent === undefined ? undefined : usedPercent / 100),
  );
}

function infoOf({ disk, lastDisk }: RingDeviceStatus): Sample[] {
  const { mountPoint = '', blockDevice = '', drives = [] } = disk ?? lastDisk ?? {};
  const location = { mount_point: mountPoint, block_device: blockDevice };
  if (drives.length === 0) return [[{ ...location, drive: '', model: '', serial: '' }, 1]];
  return drives.map(({ path, model = '', serial = '' }) => [
    { ...location, drive: path, model, serial },
    1,
  ]);
}

export function registerJobMetrics(
  jobs: () => Promise<readonly NodeJob[]>,
  metrics: Metrics,
  clock: Clock,
): void {
  const declare = seriesOf(jobs, metrics);
  // Prometheus reserves the label `job`.
  const labelNames = ['node', 'work', 'subject'];
  const ofJob = (name: string, help: string, value: (job: NodeJob) => Sample[1]) =>
    declare({ name, help, labelNames }, (job) => [
      [{ node: job.node, work: job.name, subject: job.subject ?? '' }, value(job)],
    ]);
  const secondsOf = (time: string | undefined) =>
    time === undefined ? undefined : Date.parse(time) / 1000;
  ofJob(
    'pileus_background_work_running',
    '1 while a background job runs a round, unless the round is paused.',
    ({ state }) => state === 'running',
  );
  ofJob(
    'pileus_background_work_paused',
    '1 while the round of a background job waits for something.',
    ({ state }) => state === 'paused',
  );
  ofJob(
    'pileus_background_work_progress_ratio',
    'Completed share of the current round.',
    ({ done = 0, total }) => (total === undefined || total === 0 ? undefined : done / total),
  );
  ofJob(
    'pileus_background_work_remaining_seconds',
    'Expected time until the current round ends.',
    (job) => {
      const end = secondsOf(job.expectedEndAt);
      return end === undefined ? undefined : Math.max(0, end - clock.nowUs() / 1e6);
    },
  );
  ofJob('pileus_background_work_last_end_timestamp_seconds', 'When the last round ended.', (job) =>
    secondsOf(job.lastEndedAt),
  );
}

/** The series of one scrape are collected together, and share one call of `list`. */
function seriesOf<T>(list: () => Promise<readonly T[]>, metrics: Metrics) {
  let listing: Promise<readonly T[]> | undefined;
  const shared = () =>
    (listing ??= list().finally(() => {
      listing = undefined;
    }));
  return (series: Series, samples: (item: T) => readonly Sample[]): void => {
    const Kind = series.name.endsWith('_total') ? Counter : Gauge;
    const metric: Counter | Gauge = new Kind({
      ...series,
      registers: [metrics],
      collect: async () => {
        const all = (await shared()).flatMap(samples);
        metric.reset();
        for (const [labels, value] of all)
          if (value !== undefined) metric.inc(labels, Number(value));
      },
    });
  };
}
