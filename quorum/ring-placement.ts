/** Adapts a ring, or a joint ring, to a `Placement`, and caches each partition's primaries. */
import { classOf, type DeviceClasses, diskClasses } from '#ring';
import type { FragmentDevice } from './erasure/fragment-ring.ts';
import { FailureDomains } from './failure-domains.ts';
import type { Placement } from './placement.ts';
import { thresholdsOf } from './quorum.ts';

type DeviceLike = FragmentDevice & DeviceClasses & { readonly meta?: string };

/** The part of `#ring`'s interface that is used here. */
export interface RingLike extends Pick<Placement, 'classes'> {
  readonly partitionCount: number;
  readonly devices?: readonly (DeviceLike | undefined)[];
  partitionOf(hash: number): number;
  primaries(partition: number): readonly { readonly id: number }[];
  handoffs(partition: number): Iterable<{ readonly device: { readonly id: number } }>;
  /** During a move: the rings before and after. `primaries` has both sets, new devices last. */
  readonly before?: RingLike;
  readonly after?: RingLike;
}

export function ringPlacement(ring: RingLike): Placement {
  const remembered: (readonly number[] | undefined)[] = new Array(ring.partitionCount);
  const primariesOf = (partition: number): readonly number[] => {
    const known = remembered[partition];
    if (known !== undefined) return known;
    const primaries = Object.freeze(ring.primaries(partition).map((device) => device.id));
    remembered[partition] = primaries;
    return primaries;
  };
  const { before, after } = ring;
  const ssds = ring.devices?.flatMap((one) => (one && classOf(one) === 'ssd' ? one.id : []));
  return {
    classes: ring.classes,
    ssds: ring.classes?.length === diskClasses.length ? new Set(ssds) : undefined,
    domains: new FailureDomains(ring.devices),
    primariesOf: (hash) => primariesOf(ring.partitionOf(hash)),
    *handoffsOf(hash) {
      for (const handoff of ring.handoffs(ring.partitionOf(hash))) yield handoff.device.id;
    },
    *replicaSets() {
      yield* distinctSets(ring, primariesOf);
      // A writer that is one step behind or ahead uses these sets.
      for (const side of [before, after])
        if (side !== undefined)
          yield* distinctSets(side, (partition) => side.primaries(partition).map(({ id }) => id));
    },
    ...(before === undefined || after === undefined
      ? {}
      : {
          stayingOf: (hash) => stayingPrimaries(ring, ring.partitionOf(hash)),
          newcomersOf: (hash) => {
            const partition = ring.partitionOf(hash);
            const all = primariesOf(partition).length;
            const newcomers = all - before.primaries(partition).length;
            const leaving = all - after.primaries(partition).length;
            return newcomers + leaving === 0 ? undefined : newcomers;
          },
        }),
  };
}

export function stayingPrimaries(
  { before, after }: RingLike,
  partition: number,
): number[] | undefined {
  if (before === undefined || after === undefined) return undefined;
  const old = before.primaries(partition).map(({ id }) => id);
  const next = after.primaries(partition).map(({ id }) => id);
  const staying = old.filter((id) => next.includes(id));
  const isReplacement = old.length === next.length && staying.length === old.length - 1;
  const { majority } = thresholdsOf(old.length);
  const isEnough = staying.length >= majority && thresholdsOf(staying.length).majority >= majority;
  return isReplacement && isEnough ? staying : undefined;
}

function* distinctSets(
  { partitionCount }: RingLike,
  primariesOf: (partition: number) => readonly number[],
): Generator<readonly number[], void, undefined> {
  const seen = new Set<string>();
  for (let partition = 0; partition < partitionCount; partition++) {
    const primaries = primariesOf(partition);
    const name = [...primaries].sort((a, b) => a - b).join();
    if (seen.has(name)) continue;
    seen.add(name);
    yield primaries;
  }
}
