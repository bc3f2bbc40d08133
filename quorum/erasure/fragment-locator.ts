/** Locates fragments: fragment i is on the i-th primary in a ring with one replica per fragment. */
import type { BlobKey } from '#wire';
import type { Core } from '../core.ts';
import type { Replica } from '../replica.ts';
import { type Code, fragmentId } from './code.ts';
import { type FragmentPlacement, type FragmentPlacementOf, ownersOf } from './fragment-owners.ts';

export interface FragmentLocation {
  readonly replica: Replica;
  readonly index: number;
}

export interface CodedKey {
  readonly id: string;
  readonly code: Code;
  readonly hash: number;
}

export class FragmentLocator {
  private readonly core: Core;
  private placementOf: FragmentPlacementOf;
  /** Increases with every ring change. */
  generation = 0;
  private rings = new Map<number, FragmentPlacement>();
  // Caches one array for each set of owners.
  private known = new Map<number, WeakMap<readonly number[], readonly Replica[]>>();

  constructor(core: Core, placementOf: FragmentPlacementOf) {
    this.core = core;
    this.placementOf = placementOf;
  }

  follow(placementOf: FragmentPlacementOf): void {
    this.placementOf = placementOf;
    this.generation += 1;
    this.rings = new Map();
    this.known = new Map();
  }

  owners({ code, hash }: CodedKey): readonly Replica[] {
    const width = code.k + code.m;
    const devices = this.ring(width).primariesOf(hash);
    let known = this.known.get(width);
    if (known === undefined) {
      known = new WeakMap();
      this.known.set(width, known);
    }
    let owners = known.get(devices);
    if (owners === undefined) {
      owners = ownersOf(devices, width).map((device) => this.core.replica(device));
      known.set(devices, owners);
    }
    return owners;
  }

  *handoffs({ code, hash }: CodedKey): Generator<Replica, void, undefined> {
    for (const device of this.ring(code.k + code.m).handoffsOf(hash))
      yield this.core.replica(device);
  }

  /** Whether the device is an owner or a handoff for any fragment of the blob. */
  mayKeep(key: CodedKey, replica: Replica): boolean {
    return this.owners(key).includes(replica) || [...this.handoffs(key)].includes(replica);
  }

  /**
   * Yields batches of other possible locations, the likeliest first: the owners before the ring
   * change, and then all devices. A change of weights alone reassigns fragments among the same
   * devices.
   */
  *elsewhere(key: CodedKey): Generator<readonly FragmentLocation[], void, undefined> {
    const owners = this.owners(key);
    const former = this.formerOwners(key);
    const moved = former.flatMap((replica, index) =>
      owners[index] === replica ? [] : [{ replica, index }],
    );
    if (moved.length > 0) yield moved;
    const everybody = [...new Set([...owners, ...this.handoffs(key), ...this.core.all])];
    for (let at = 0; at < everybody.length; at += owners.length)
      yield everybody
        .slice(at, at + owners.length)
        .flatMap((replica) =>
          [...owners.keys()]
            .filter((index) => owners[index] !== replica && former[index] !== replica)
            .map((index) => ({ replica, index })),
        );
  }

  private formerOwners({ code, hash }: CodedKey): readonly Replica[] {
    const width = code.k + code.m;
    const devices = this.ring(width).formerOf?.(hash) ?? [];
    return ownersOf(devices, width).map((device) => this.core.replica(device));
  }

  private ring(width: number): FragmentPlacement {
    let ring = this.rings.get(width);
    if (ring === undefined) {
      ring = this.placementOf(width);
      this.rings.set(width, ring);
    }
    return ring;
  }
}

export function fragmentKey({ id, hash }: CodedKey, index: number): BlobKey {
  return { id: fragmentId(id, index), hash };
}
