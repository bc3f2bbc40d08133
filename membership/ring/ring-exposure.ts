/** What the partitions of a ring lose with some of its devices. Pure. */
import {
  type Code,
  FailureDomains,
  fragmentPlacementOfRing,
  fragmentsToWrite,
  ownersOf,
  stayingPrimaries,
} from '#quorum';
import { type RingView, tableOf } from '#ring';

type Devices = ReadonlySet<number>;

interface ReplicaGroup {
  readonly owners: readonly number[];
  /** While a replica moves, these owners can form a quorum without the others. */
  readonly staying: readonly number[] | undefined;
  partitions: number;
}

/**
 * A set of devices that holds the fragments of a blob, and the fraction of blobs that have this
 * set.
 */
interface Stripe {
  readonly owners: readonly number[];
  readonly fraction: number;
}

/** From worst to mildest. `replicated`: new objects are stored as replicas instead. */
const codeEffects = ['lost', 'unreadable', 'unwritable', 'replicated'] as const;
export type CodeEffect = (typeof codeEffects)[number];

/** Fragments are placed at random, so this many partitions stand for a larger ring. */
const fragmentSamplesMax = 1024;
/** Placing a sample visits every device, so a large cluster takes fewer samples. */
const fragmentSamplesMin = 64;
const sampledDevicesMax = 32_768;

const exposures = new WeakMap<RingView, RingExposure>();

export function exposureOf(view: RingView): RingExposure {
  return exposures.getOrInsertComputed(view, () => new RingExposure(view));
}

class RingExposure {
  private readonly view: RingView;
  private readonly groupsOf = new Map<number, ReplicaGroup[]>();
  private readonly domains: FailureDomains;
  private readonly stripes = new Map<number, readonly Stripe[]>();
  private shares: ReadonlyMap<number, number> | undefined;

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
    for (const group of groups.values())
      for (const id of group.owners) {
        const known = this.groupsOf.get(id) ?? [];
        known.push(group);
        this.groupsOf.set(id, known);
      }
    this.domains = new FailureDomains(view.devices);
  }

  withReplicaOn(devices: Devices): number {
    return this.count(devices, () => true);
  }

  /**
   * Partitions whose writes these devices can acknowledge alone. `on` limits the count to one
   * device.
   */
  withMajorityOn(devices: Devices, on?: number): number {
    return this.count(on === undefined ? devices : [on], (group) => isMajority(group, devices));
  }

  /** Whether every partition with a replica on `devices` has a majority without `missing`. */
  keepsMajorities(devices: Iterable<number>, missing: Devices): boolean {
    return this.count(devices, ({ owners }) => 2 * among(owners, missing) >= owners.length) === 0;
  }

  withSeveralOn(devices: Devices): number {
    return this.count(devices, ({ owners }) => among(owners, devices) > 1);
  }

  withAllOn(devices: Devices): number {
    return this.count(devices, ({ owners }) => among(owners, devices) === owners.length);
  }

  /**
   * The devices of `refilling` that cannot be refilled, because the `damaged` owners of one of
   * their partitions could have acknowledged a write alone. An only replica has nothing to wait
   * for.
   */
  withoutSources(refilling: Devices, damaged: Devices): Devices {
    return this.owning(refilling, (one) => one.owners.length > 1 && isMajority(one, damaged));
  }

  /** The `devices` that own a partition whose owners are all `damaged`. */
  ownersOfAllOn(devices: Devices, damaged: Devices): Devices {
    return this.owning(devices, ({ owners }) => among(owners, damaged) === owners.length);
  }

  /** The owners of the partitions of `devices`, including `devices` themselves. */
  sharingWith(devices: Devices): Devices {
    return new Set([...this.touching(devices)].flatMap(({ owners }) => owners));
  }

  withoutQuorum(missing: Devices): number {
    return this.count(
      missing,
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
    const effects = this.stripesOf(k + m).map(({ owners }): CodeEffect | undefined => {
      if (among(owners, lost) === 0) return undefined;
      if (among(owners, lost) > m) return 'lost';
      if (among(owners, missing) > m) return 'unreadable';
      const present = owners.filter((id) => !missing.has(id));
      const targets = () => [...present, ...usable.filter((id) => !owners.includes(id))];
      const dispersion = this.domains.ofFragments(code, owners);
      if (dispersion === undefined)
        return targets().length < fragmentsToWrite(code) ? 'unwritable' : undefined;
      const isQuorum = (devices: readonly number[]) => {
        const shares = [...Map.groupBy(devices, dispersion.domainOf).values()].map(({ length }) =>
          Math.min(m, length),
        );
        const total = shares.reduce((sum, share) => sum + share, 0);
        return total >= fragmentsToWrite(code) && total - Math.max(...shares) >= k;
      };
      // Handoffs only add to a quorum, and a large ring has many.
      return isQuorum(present) || isQuorum(targets()) ? undefined : 'replicated';
    });
    return codeEffects.find((effect) => effects.includes(effect));
  }

  /** By device, the bytes that the device stores for each byte of replicated data. */
  replicaShares(): ReadonlyMap<number, number> {
    const shareOf = (id: number) => this.withReplicaOn(new Set([id])) / this.view.partitionCount;
    this.shares ??= new Map([...this.groupsOf.keys()].map((id) => [id, shareOf(id)]));
    return this.shares;
  }

  /** Like `replicaShares`, for erasure-coded data. */
  fragmentShares({ k, m }: Code): ReadonlyMap<number, number> {
    const shares = new Map<number, number>();
    const table = tableOf(this.view, k + m);
    const entryShare = 1 / k / this.view.partitionCount;
    for (const row of table?.rows ?? [])
      for (const id of row) shares.set(id, (shares.get(id) ?? 0) + entryShare);
    if (table !== undefined) return shares;
    for (const { owners, fraction } of this.stripesOf(k + m))
      for (const id of owners) shares.set(id, (shares.get(id) ?? 0) + fraction / k);
    return shares;
  }

  private stripesOf(width: number): readonly Stripe[] {
    const known = this.stripes.get(width);
    if (known !== undefined) return known;
    const { primariesOf } = fragmentPlacementOfRing(this.view)(width);
    const affordable = Math.max(
      fragmentSamplesMin,
      Math.floor(sampledDevicesMax / this.groupsOf.size),
    );
    const length = Math.min(this.view.partitionCount, fragmentSamplesMax, affordable);
    const all = Array.from({ length }, (_, at) =>
      ownersOf(primariesOf((at * 2 ** 32) / length), width).sort(),
    );
    const distinct = [...Map.groupBy(all, String).values()].map((same) => ({
      owners: same[0] ?? [],
      fraction: same.length / length,
    }));
    this.stripes.set(width, distinct);
    return distinct;
  }

  private owning(devices: Devices, matches: (group: ReplicaGroup) => boolean): Devices {
    return new Set([...devices].filter((id) => this.groupsOf.get(id)?.some(matches)));
  }

  private touching(devices: Iterable<number>): ReadonlySet<ReplicaGroup> {
    return new Set([...devices].flatMap((id) => this.groupsOf.get(id) ?? []));
  }

  /** Counts only partitions with a replica on `devices`, so the cost is independent of the ring. */
  private count(devices: Iterable<number>, matches: (group: ReplicaGroup) => boolean): number {
    let partitions = 0;
    for (const group of this.touching(devices)) if (matches(group)) partitions += group.partitions;
    return partitions;
  }
}

const among = (ids: readonly number[], devices: Devices): number =>
  ids.reduce((count, id) => count + Number(devices.has(id)), 0);

const isMajority = ({ owners }: ReplicaGroup, devices: Devices): boolean =>
  2 * among(owners, devices) > owners.length;
