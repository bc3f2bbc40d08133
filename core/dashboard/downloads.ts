/** Single-use download links for objects, valid for one minute. */
import { type Clock, Failure, type Random, randomHex } from '#common';
import { type Owner, UserShares } from './user-shares.ts';

export interface Download {
  readonly path: string;
  readonly token: string;
  readonly owner: Owner;
}

const lifetimeMs = 60_000;
const limits = { placesMax: 4_096, userMax: 1_000 };

export class Downloads {
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly links = new Map<string, Download & { readonly untilMs: number }>();
  private readonly shares = new UserShares(limits);

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    this.random = random;
  }

  /** Returns the new link's ID. At the limit the user's own oldest link is evicted. */
  offer(download: Download): string {
    const { owner } = download;
    this.dropExpired();
    if (!this.shares.tryTake(owner)) {
      const oldest = [...this.links].find(([, link]) => link.owner.userId === owner.userId);
      if (oldest !== undefined) this.drop(oldest[0]);
      if (!this.shares.tryTake(owner))
        throw new Failure(
          'busy',
          'too-many-downloads',
          'The project has too many unused download links; retry in a minute',
        );
    }
    const id = randomHex(this.random, 24);
    this.links.set(id, { ...download, untilMs: this.clock.monotonicMs() + lifetimeMs });
    return id;
  }

  take(id: string): Download | undefined {
    this.dropExpired();
    return this.drop(id);
  }

  private dropExpired(): void {
    const nowMs = this.clock.monotonicMs();
    for (const [id, { untilMs }] of this.links) {
      if (untilMs >= nowMs) return;
      this.drop(id);
    }
  }

  private drop(id: string): Download | undefined {
    const link = this.links.get(id);
    this.links.delete(id);
    if (link !== undefined) this.shares.release(link.owner);
    return link;
  }
}
