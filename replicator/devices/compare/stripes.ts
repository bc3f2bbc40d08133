/** Finds erasure-coded blobs with a fragment missing from its primary or stored on a handoff. */
import { type Code, codeOfId, fragmentOf, isFragmentId } from '#quorum';
import type { BlobInfo } from '#wire';
import type { DeviceClient } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import { blobPages, compareBlobs } from './blob-differences.ts';
import { merged, paged } from './merge.ts';

export interface Stripe {
  readonly blobId: string;
  readonly hash: number;
  readonly code: Code;
  /** All fragments of a blob have the same length. */
  readonly fragmentLength: number;
  /** Keyed by fragment index. */
  readonly holders: ReadonlyMap<number, readonly DeviceClient[]>;
}

/** Yields the stripes on these devices within a hash range, in listing order. */
export async function* stripesOn(
  peers: readonly DeviceClient[],
  hashes: readonly [from: number, until: number],
): AsyncGenerator<Stripe, void> {
  const lists = peers.map((peer) => paged<BlobInfo>(blobPages(peer, hashes)));
  let open: { blobId: string; first: BlobInfo; holders: Map<number, DeviceClient[]> } | undefined;
  for await (const entries of merged(lists, compareBlobs)) {
    const fragment = entries.find((one) => one !== undefined);
    if (fragment === undefined || !isFragmentId(fragment.id)) continue;
    const { blobId, index } = fragmentOf(fragment.id);
    if (open !== undefined && open.blobId !== blobId) {
      yield* stripeOf(open);
      open = undefined;
    }
    open ??= { blobId, first: fragment, holders: new Map() };
    open.holders.set(
      index,
      peers.filter((_, at) => entries[at] !== undefined),
    );
  }
  if (open !== undefined) yield* stripeOf(open);
}

function* stripeOf(open: {
  readonly blobId: string;
  readonly first: BlobInfo;
  readonly holders: ReadonlyMap<number, readonly DeviceClient[]>;
}): Generator<Stripe, void> {
  const code = codeOfId(open.blobId);
  if (code === undefined) return;
  const { hash, length } = open.first;
  const { blobId, holders } = open;
  yield { blobId, hash, code, fragmentLength: length, holders };
}

export interface StripeDefects {
  /** Fragments that are missing from a reachable primary. */
  readonly lacking: readonly number[];
  /** Fragments that are stored on a handoff, except those that the running wave moves. */
  readonly strange: readonly number[];
}

export function stripeDefects(layout: Layout, { hash, code, holders }: Stripe): StripeDefects {
  const owners = layout.fragmentOwners(code, hash);
  const indexes = [...owners.keys()];
  const moving = layout.movingFragments(code, hash);
  return {
    lacking: indexes.filter((index) => {
      const owner = owners[index];
      return owner !== undefined && !(holders.get(index) ?? []).includes(owner);
    }),
    strange: indexes.filter(
      (index) =>
        !moving.includes(index) &&
        (holders.get(index) ?? []).some((holder) => holder !== owners[index]),
    ),
  };
}

/**
 * Whether the primary of fragment `index` is crowded by `stranded` fragments, which exist only on
 * handoffs: it holds such a fragment itself, or its failure domain has more than m fragments when
 * they are counted. A wave may move the fragment to that primary while the primaries of the
 * stranded fragments are full. The fragment's former copy then keeps the blob as dispersed as it
 * was.
 */
export function isCrowded(
  layout: Layout,
  { hash, code, holders }: Stripe,
  { index, stranded }: { readonly index: number; readonly stranded: ReadonlySet<number> },
): boolean {
  if (stranded.size === 0) return false;
  const owners = layout.fragmentOwners(code, hash).map((owner) => owner?.device ?? -1);
  const owner = owners[index] ?? -1;
  const holdersOf = (at: number) => (holders.get(at) ?? []).map(({ device }) => device);
  if ([...stranded].some((at) => holdersOf(at).includes(owner))) return true;
  const domainOf = layout.dispersionOf(code, owners)?.domainOf;
  if (domainOf === undefined) return false;
  const isBeside = (device: number) => domainOf(device) === domainOf(owner);
  const beside = owners.filter((device, at) =>
    stranded.has(at) ? holdersOf(at).some(isBeside) : isBeside(device),
  );
  return beside.length > code.m;
}
