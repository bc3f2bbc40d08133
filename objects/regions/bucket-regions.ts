/** The fields of a container that list its copies in regions (docs/formats/replication.md). */
import { type Static, Type } from 'typebox';
import { Failure } from '#common';
import type { Container } from '../containers/container-service.ts';
import { withoutPrivateObjects } from '../containers/public-access.ts';
import type { Fields } from '../fields.ts';
import { checked } from '../rows/typed-row.ts';

const RegionCopy = Type.Object({
  /** The region's name, a dot and a random ID: new each time a region gains a copy. */
  tag: Type.String(),
  region: Type.String(),
  regionId: Type.String(),
  isLeaving: Type.Boolean(),
});
export type RegionCopy = Static<typeof RegionCopy>;

/** Only the home region changes this part. */
const SharedRegionState = Type.Object({
  uid: Type.String(),
  policy: Type.String(),
  home: Type.String(),
  /** Rises when the home moves. */
  term: Type.Integer(),
  /** Rises with each change of this record or of the container's settings. */
  revision: Type.Integer(),
  copies: Type.Array(RegionCopy),
  /**
   * Copies that must still send everything to the home: the copies that are leaving, or all copies
   * if the home moved.
   */
  awaited: Type.Array(Type.String()),
  /** The bucket takes no writes: it is being deleted or, at revision 0, created. */
  isClosing: Type.Boolean(),
  /**
   * The regions in which the bucket asks for a copy and has none, because those regions were
   * removed.
   */
  missing: Type.Optional(Type.Array(Type.String())),
  /** Copies that were added later, and do not have everything yet. */
  filling: Type.Optional(Type.Array(Type.String())),
  /** Whether the bucket has its name in the global registry. Its copies must do the same. */
  ownsName: Type.Optional(Type.Boolean()),
  /** When the home last changed each of the most recently changed settings. */
  changedUs: Type.Optional(Type.Record(Type.String(), Type.Number())),
  /** The ID of the ordinary container that became the bucket, if there was one. */
  containerId: Type.Optional(Type.String()),
  /** When that container became the bucket, by the clock of its region. */
  convertedUs: Type.Optional(Type.Number()),
});
export type SharedRegionState = Static<typeof SharedRegionState>;

const LocalRegionState = Type.Object({
  self: Type.String(),
  /** The latest time of any deletion record that was purged in this region. */
  floorUs: Type.Number(),
  /** This copy is leaving, and the home has received all its data. */
  isDrained: Type.Boolean(),
  /** By region ID, the epochs of the copies that were then shown to have everything. */
  drainedTo: Type.Optional(Type.Record(Type.String(), Type.String())),
  /**
   * For each copy's tag, the time until which that copy's writes had arrived here when the floor
   * last rose.
   */
  receivedUs: Type.Optional(Type.Record(Type.String(), Type.Number())),
  /** The region's epoch when the copy was created, or took its peers' settings after a rollback. */
  epoch: Type.Optional(Type.String()),
});
export type LocalRegionState = Static<typeof LocalRegionState>;

export type BucketRegions = SharedRegionState & LocalRegionState;

type Unsplit = SharedRegionState & Partial<LocalRegionState>;

export const sharedField = 'regions';
export const localField = 'regions-local';

const parsed = new WeakMap<Fields, BucketRegions>();

function split({ self, floorUs, isDrained, drainedTo, receivedUs, epoch, ...shared }: Unsplit) {
  return { shared, local: { self, floorUs, isDrained, drainedTo, receivedUs, epoch } };
}

/** Rows that release 0.3 has rewritten have local fields here. Those fields are dropped. */
export const sharedOf = (system: Fields): SharedRegionState =>
  split(checked(SharedRegionState, JSON.parse(system[sharedField] ?? 'null'))).shared;

/** Undefined for a container that has no copies. */
export function regionsOf({ system }: Pick<Container, 'system'>): BucketRegions | undefined {
  const local = system[localField];
  if (local === undefined) return undefined;
  return parsed.getOrInsertComputed(system, () => ({
    ...sharedOf(system),
    ...checked(LocalRegionState, JSON.parse(local)),
  }));
}

export function getRegions(container: Container): BucketRegions {
  const regions = regionsOf(container);
  if (regions !== undefined) return regions;
  throw deferredFailure(
    `Container ${container.name} no longer has copies in other regions. Retry the request`,
  );
}

/** Objects that come from another region or from a backup bring their ACLs with them. */
export function withRegions(system: Fields, regions: BucketRegions | undefined): Fields {
  const { [sharedField]: _, [localField]: __, ...rest } = withoutPrivateObjects(system);
  if (regions === undefined) return rest;
  const { shared, local } = split(regions);
  return { ...rest, [sharedField]: JSON.stringify(shared), [localField]: JSON.stringify(local) };
}

/** Rules that change or export a bucket's objects run only in its home region. */
export function isAtHome(container: Container): boolean {
  const regions = regionsOf(container);
  return regions === undefined || regions.home === regions.self;
}

export const isBeingCreated = ({ isClosing, revision }: SharedRegionState): boolean =>
  isClosing && revision === 0;

export function checkCreated(container: Container): void {
  const regions = regionsOf(container);
  if (regions !== undefined && isBeingCreated(regions))
    throw deferredFailure(
      `Container ${container.name} is being created in its regions. Retry the request`,
    );
}

export const copyOf = ({ copies }: SharedRegionState, tag: string): RegionCopy | undefined =>
  copies.find((copy) => copy.tag === tag);

export const peersOf = ({ copies, self }: BucketRegions): readonly RegionCopy[] =>
  copies.filter(({ tag }) => tag !== self);

type Revised = Pick<SharedRegionState, 'term' | 'revision'>;
export const compareRevisions = (a: Revised, b: Revised): number =>
  a.term - b.term || a.revision - b.revision;

/** A failure that ends when the regions catch up. Background work retries it silently. */
export const deferredFailure = (message: string): Failure =>
  new Failure('busy', 'region-pending', message, { worded: true, facts: { isDeferred: true } });
