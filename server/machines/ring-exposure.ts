/** What the partitions of a ring lose with some of its devices. Pure. */
import {
  type Code,
  FailureDomains,
  fragmentsOver,
  fragmentsToWrite,
  ownersOf,
  stayingPrimaries,
} from '#cluster';
import type { RingView } from '#ring';

type Devices = ReadonlySet<number>;

interface ReplicaGroup {
  readonly owners: readonly number[];
  /** While a replica moves, these can form a quorum without the others. */
  readonly staying: readonly number[] | undefined;
  partitions: number;
}

/** From worst to mildest. `replicated`: new objects are stored as replicas instead. */
const codeEffects = ['lost', 'unreadable', 'unwritable', 'replicated'] as const;
export type CodeEffect = (typeof codeEffects)[number];

/** Fragments are placed at random, so this many partitions stand for a larger ring. */
const fragmentSamplesMax = 1024;

const exposures = new WeakMap<RingView, RingExposure>();

export function exposureOf(view: RingView): RingExposure {
  const exposure = exposures.get(view) ?? new RingExposure(view);
  exposures.set(view, exposure);
  return exposure;
}

class RingExposure {
  private readonly view: RingView;
  private readonly groups: readonly ReplicaGroup[];
  private readonly domains: FailureDomains;
  private readonly stripes = new Map<number, readonly (readonly number[])[]>();

  constructor(view: RingView) {
    const groups = new Map<string, ReplicaGroup>();
    for (let partition = 0; partition < view.partitionCount; partition++) {
      const owners = view
        .primaries(partition)
        .map(({ id }) => id)
        .sort();
      const staying = stayingPrimaries(view, partition);
      const name = `${owners}/${staying}`;
      const group = groups.get(name) ?? { owners, staying, partitions: 0 };
      group.partitions += 1;
      groups.set(name, group);
    }
    this.view = view;
    this.groups = [...groups.values()];
    this.domains = new FailureDomains(view.devices);
  }

  withReplicaOn(devices: Devices): number {
    return this.count(({ owners }) => among(owners, devices) > 0);
  }

  /** Partitions whose writes these devices can acknowledge alone. */
  withMajorityOn(devices: Devices): number {
    return this.count(({ owners }) => 2 * among(owners, devices) > owners.length);
  }

  withoutQuorum(missing: Devices): number {
    return this.count(
      ({ owners, staying }) =>
        2 * among(owners, missing) >= owners.length &&
        (staying === undefined || among(staying, missing) > 0),
    );
  }

  /** `missing` includes `lost` and the devices that are unusable already. */
  effectOn(
    code: Code,
    { lost, missing }: { lost: Devices; missing: Devices },
  ): CodeEffect | undefined {
    const { k, m } = code;
    const usable = this.view.devices.flatMap((one) =>
      one !== undefined && one.weight > 0 && !missing.has(one.id) ? one.id : [],
    );
    const effects = this.stripesOf(k + m).map((owners): CodeEffect | undefined => {
      if (among(owners, lost) === 0) return undefined;
      if (among(owners, lost) > m) return 'lost';
      if (among(owners, missing) > m) return 'unreadable';
      const handoffs = usable.filter((id) => !owners.includes(id));
      const targets = [...owners.filter((id) => !missing.has(id)), ...handoffs];
      const dispersion = this.domains.ofFragments(code, owners);
      if (dispersion === undefined)
        return targets.length < fragmentsToWrite(code) ? 'unwritable' : undefined;
      const shares = [...Map.groupBy(targets, dispersion.domainOf).values()].map(({ length }) =>
        Math.min(m, length),
      );
      const total = shares.reduce((sum, share) => sum + share, 0);
      const isQuorum = total >= fragmentsToWrite(code) && total - Math.max(...shares) >= k;
      return isQuorum ? undefined : 'replicated';
    });
    return codeEffects.find((effect) => effects.includes(effect));
  }

  /** The distinct sets of devices that hold the fragments of a blob. */
  private stripesOf(width: number): readonly (readonly number[])[] {
    const known = this.stripes.get(width);
    if (known !== undefined) return known;
    const { primariesOf } = fragmentsOver(this.view)(width);
    const length = Math.min(this.view.partitionCount, fragmentSamplesMax);
    const all = Array.from({ length }, (_, at) =>
      ownersOf(primariesOf((at * 2 ** 32) / length), width).sort(),
    );
    const distinct = [...new Map(all.map((owners) => [owners.join(), owners])).values()];
    this.stripes.set(width, distinct);
    return distinct;
  }

  private count(matches: (group: ReplicaGroup) => boolean): number {
    return this.groups.reduce((sum, group) => sum + (matches(group) ? group.partitions : 0), 0);
  }
}

const among = (ids: readonly number[], devices: Devices): number =>
  ids.filter((id) => devices.has(id)).length;
