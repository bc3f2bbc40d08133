/** The model: acknowledged requests, and the reads that they imply. It does not use stamps. */
import { hash } from 'node:crypto';
import { isFailure } from '#common';
import type { ObjectInfo, ObjectRef } from '#objects';
import type { BucketMember, Region } from './region.ts';
import type { RegionsWorld } from './regions-world.ts';

export const account = 'AUTH_a';

export interface Key {
  readonly bucket: string;
  readonly name: string;
  readonly versionId?: string;
}

export interface Expectation extends Key {
  /**
   * `gone`: replaced or deleted. `stored`: stays until a deletion. `locked`: survives deletions.
   */
  readonly kind: 'gone' | 'stored' | 'locked';
  readonly etag: string;
  readonly origin: Region;
  readonly acknowledgedUs: number;
  /** Since when each region must reflect it: the acknowledgement, or the lag report. */
  readonly knownMs: Map<Region, number>;
}

export const keyText = ({ bucket, name, versionId = '' }: Key): string =>
  `${bucket}/${name} ${versionId}`;

export async function refOf({ objects }: BucketMember, { bucket, name }: Key): Promise<ObjectRef> {
  return { container: await objects.containers.open(account, bucket), name };
}

export class History {
  readonly facts: Expectation[] = [];
  readonly deletionsAsked = new Set<string>();
  /** Acknowledged writes of unversioned objects that can conflict. */
  readonly overwrites: (Key & { readonly etag: string; readonly origin: Region })[] = [];
  /** Keyed by ETag: the earliest time at which each region may have had the object. */
  readonly arrivals = new Map<string, Map<Region, number>>();
  /** Writes and deletions, with the latest time at which each may have replaced an object. */
  readonly attempts: (Key & {
    readonly etag: string;
    readonly regions: readonly Region[];
    endMs: number;
  })[] = [];
  private readonly world: RegionsWorld;

  constructor(world: RegionsWorld) {
    this.world = world;
    world.onCall = ({ args, to, method }) => {
      if (method !== 'merge' && method !== 'propose') return;
      for (const [etag, regions] of this.arrivals)
        if (!regions.has(to) && args.includes(etag, 'hex')) regions.set(to, world.nowMs);
    };
  }

  add(kind: Expectation['kind'], origin: Region, key: Key, etag: string): void {
    const { nowMs, time } = this.world;
    this.world.note(`${origin.name}: ${kind} ${keyText(key)} ${etag}`);
    this.facts.push({
      ...key,
      kind,
      etag,
      origin,
      acknowledgedUs: time.nowUs(),
      knownMs: new Map([[origin, nowMs]]),
    });
  }

  /** Reads an object, and checks it against all expectations that apply to the region. */
  async read(region: Region, key: Key, member = region.member()): Promise<ObjectInfo | undefined> {
    const startedMs = this.world.nowMs;
    const stored = await member.objects.objects
      .get(await refOf(member, key), key)
      .catch((error: unknown) => {
        if (isFailure(error) && ['object-missing', 'version-missing'].includes(error.code))
          return undefined;
        throw error;
      });
    const text = keyText(key);
    for (const fact of this.facts) {
      if (
        fact.name !== key.name ||
        keyText(fact) !== text ||
        (fact.knownMs.get(region) ?? Infinity) > startedMs
      )
        continue;
      if (fact.kind === 'stored' && this.deletionsAsked.has(text)) continue;
      if ((fact.kind === 'gone') === (stored?.info.etag === fact.etag))
        this.world.violate(
          `${region.name} shows ${stored?.info.etag} for ${text}, but ${fact.etag} was ${fact.kind} in ${fact.origin.name}`,
        );
    }
    if (stored === undefined) return undefined;
    const chunks: Buffer[] = [];
    for await (const chunk of stored.read(0, stored.info.size)) chunks.push(chunk);
    if (hash('md5', Buffer.concat(chunks)) !== stored.info.metadata.md5)
      this.world.violate(`${region.name} has wrong bytes in ${text}`);
    return stored.info;
  }

  /** Reads at the peers the writes that the region's lag newly reports as replicated. */
  async believeLag(origin: Region, buckets: readonly string[]): Promise<void> {
    const reads: Promise<unknown>[] = [];
    for (const { region, name, syncedUntilUs } of await origin
      .member(origin.sender)
      .buckets.lags()) {
      const peer = this.world.regions.find((one) => one.name === region);
      for (const fact of this.facts) {
        if (
          peer === undefined ||
          fact.origin !== origin ||
          fact.knownMs.has(peer) ||
          !buckets.includes(fact.bucket)
        )
          continue;
        if (
          ![`${account}/${fact.bucket}`, '*'].includes(name) ||
          fact.acknowledgedUs >= syncedUntilUs - origin.skewUsMax
        )
          continue;
        fact.knownMs.set(peer, this.world.nowMs);
        reads.push(this.read(peer, fact));
      }
    }
    await Promise.all(reads);
  }

  /** Whether a client may have replaced the object in a region that had it. */
  mayBeReplaced({ name, etag }: Key & { readonly etag: string }): boolean {
    const arrivals = this.arrivals.get(etag);
    return this.attempts.some(
      (attempt) =>
        attempt.name === name &&
        attempt.etag !== etag &&
        attempt.regions.some((region) => attempt.endMs >= (arrivals?.get(region) ?? Number.NaN)),
    );
  }
}
