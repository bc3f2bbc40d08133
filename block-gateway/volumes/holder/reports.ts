/**
 * The space, clients and I/O of many volumes, for listings. It takes one call to each gateway and
 * the volumes' head rows. No volume is opened or taken over for it.
 */
import { inParallel, isFailure, unlessLate } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import {
  type Durability,
  durabilityOf,
  nextSegmentOf,
  type VolumeHead,
  type VolumeSpace,
} from '../../engine/head/head.ts';
import { deletedParentsOf } from '../../engine/points/deleted-parents.ts';
import { closeRuns } from '../../engine/points/history.ts';
import { oldestInstantMs } from '../../engine/points/instant.ts';
import { listPins } from '../../engine/points/pin-rows.ts';
import { PinSet } from '../../engine/points/pin-set.ts';
import { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { spaceOf } from '../../engine/volume-stats.ts';
import { type IoSpan, ioSpans, stepStartOf } from '../../nbd/io-meter.ts';
import { findCurrentHead, volumeIdOf } from '../contents/content-row.ts';
import type { DeletedParent, VolumeHolding } from '../service.ts';
import { deletedParentOf } from '../views.ts';
import { type Holding, unheld } from './holding.ts';
import { readHolding } from './holding-row.ts';
import { withConnections } from './holdings.ts';
import { type IoPoint, ioSeriesOf } from './io-series.ts';
import type { GatewayActivity, Router } from './router.ts';
import type { TrafficQuery, VolumeConnection } from './traffic.ts';

export interface VolumeReport {
  readonly id: string;
  readonly sizeBytes: number;
  readonly durability: Durability;
  /** The oldest readable point in time. Absent without retention. */
  readonly oldestMs: number | undefined;
  /** Absent while the volume's holder is down, or its map has not been read in time. */
  readonly space: Omit<VolumeSpace, 'epoch'> | undefined;
  readonly deletedParents: readonly DeletedParent[];
  readonly connections: readonly VolumeConnection[];
  readonly holding: VolumeHolding;
  /** Empty if no span was requested, or the volume had no request in the span. */
  readonly io: readonly IoPoint[];
}

export interface VolumeReports {
  /** Lacks the volumes that are not ready, or were not reached within five seconds. */
  readonly volumes: readonly VolumeReport[];
  /** False if a gateway did not answer, so that its clients and their I/O are missing. */
  readonly isComplete: boolean;
  /** The end of the last interval of `io`, and the length of an interval. */
  readonly untilS: number;
  readonly stepS: number;
}

export type ReportVolumes = (ids: readonly string[], span?: IoSpan) => Promise<VolumeReports>;

const limitMs = 5_000;
const gatewayLimitMs = 3_000;
const inFlightMax = { heads: 16, maps: 2 };
const rememberedMax = 100_000;

export function volumeReports(context: EngineContext, router: () => Router): ReportVolumes {
  const { clock, tables } = context;
  /** What `measure` found. Every open and every revert raises the epoch. */
  const measured = new Map<string, VolumeSpace>();
  const keyOf = ({ id, createdUs }: VolumeHead) => `${id}/${createdUs}`;
  const spaceAtRest = (head: VolumeHead) =>
    [head.space, measured.get(keyOf(head))].find(
      (space) => space?.epoch === head.epoch && space.storedBytes !== undefined,
    );

  /** Does as much of the work as is possible until `untilMs`. */
  async function attempt<T>(
    items: readonly T[],
    { lanes, untilMs }: { readonly lanes: number; readonly untilMs: number },
    work: (item: T) => Promise<void>,
  ): Promise<void> {
    const done = inParallel(items, lanes, async (item) => {
      try {
        if (clock.monotonicMs() < untilMs) await work(item);
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        context.log.debug({ err: error }, 'could not measure a volume');
      }
    });
    await unlessLate(clock, Math.max(0, untilMs - clock.monotonicMs()), done);
  }

  return async (ids, span) => {
    const untilMs = clock.monotonicMs() + limitMs;
    const untilS = stepStartOf(clock.nowUs() / 1e6, 'minutes');
    const query = span && { span, untilS };
    const heads: VolumeHead[] = [];
    const parents = new Map<string, readonly VolumeHead[]>();
    const holdings = new Map<string, Holding>();
    const [answers] = await Promise.all([
      router().atEveryGateway((gateway) => gateway.activity(ids, query), gatewayLimitMs),
      attempt(ids, { lanes: inFlightMax.heads, untilMs }, async (id) => {
        const head = await findCurrentHead(tables, id);
        if (head?.state !== 'ready') return;
        parents.set(head.id, await deletedParentsOf(tables, head));
        holdings.set(head.id, await readHolding(tables, id));
        heads.push(head);
      }),
    ]);
    const unmeasured = heads.filter((head) => head.gateway === '' && !spaceAtRest(head));
    await attempt(unmeasured, { lanes: inFlightMax.maps, untilMs }, async (head) => {
      const space = await measure(context, head);
      if (measured.size >= rememberedMax) measured.clear();
      measured.set(keyOf(head), space);
    });
    const activity = combine(answers, query);
    const volumes = heads.map((head): VolumeReport => {
      const traffic = activity.trafficOf(volumeIdOf(head));
      return {
        id: volumeIdOf(head),
        sizeBytes: head.sizeBytes,
        durability: durabilityOf(head),
        oldestMs: oldestInstantMs(head, clock.earliestUs() / 1000),
        space: spaceAtRest(head) ?? activity.spaceOf(head),
        deletedParents: (parents.get(head.id) ?? []).map(deletedParentOf),
        holding: withConnections(holdings.get(head.id) ?? unheld, traffic.connections),
        ...traffic,
      };
    });
    const { stepS } = ioSpans[span ?? 'minutes'];
    return { volumes, isComplete: !answers.includes(undefined), untilS, stepS };
  };
}

function combine(answers: readonly (GatewayActivity | undefined)[], query?: TrafficQuery) {
  const open = answers.flatMap((answer) => answer?.open ?? []);
  // A gateway that has lost the volume may not know it yet.
  const spaces = new Map(open.map(({ content, space }) => [`${content}/${space.epoch}`, space]));
  const traffic = answers.flatMap((answer) => answer?.traffic ?? []);
  const byVolume = Map.groupBy(traffic, ({ volume }) => volume);
  const observedS = Math.max(...answers.map((one) => one?.sinceS ?? Number.POSITIVE_INFINITY));
  return {
    spaceOf: ({ id, epoch }: VolumeHead) => spaces.get(`${id}/${epoch}`),
    trafficOf(volume: string): Pick<VolumeReport, 'connections' | 'io'> {
      const found = byVolume.get(volume) ?? [];
      const samples = found.flatMap((one) => one.samples);
      const io = query && samples.length > 0 ? ioSeriesOf(samples, query, observedS) : [];
      const isBusy = io.some(({ read, write, flush }) => read.perS + write.perS + flush.perS > 0);
      return { connections: found.flatMap((one) => one.connections), io: isBusy ? io : [] };
    },
  };
}

/**
 * For a head that no close has measured: a new clone, a revert, or the head of an earlier release.
 */
async function measure(context: EngineContext, head: VolumeHead): Promise<VolumeSpace> {
  const { id, sizeBytes, encryption } = head;
  const pins = new PinSet(await listPins(context.tables, id));
  pins.noteHead(head);
  // Without a pin, a concurrent writer can make this fail, but not succeed with a wrong map.
  const manifest = { ...head, tail: closeRuns(head.tail, nextSegmentOf(head)) };
  const point = { volumeId: id, sizeBytes, manifest, encryption };
  const volume = await ReadOnlyVolume.open(context, point);
  const space = spaceOf(volume.state, { head, pins });
  volume.close();
  return space;
}
