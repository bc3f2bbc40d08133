/** The interface of the quotas of accounts and containers. */
import type { Container } from '../containers/container-service.ts';

export interface Amount {
  readonly bytes: number;
  /** What `Quota-Count` limits. */
  readonly objects: number;
  /** Everything that has a row: containers, objects, versions, markers, uploads and parts. */
  readonly entries: number;
}

/** The quota that a write holds while it runs. */
export interface QuotaClaim {
  readonly isOpen: boolean;
  /** Enlarges the claim to a body of this size, or fails `quota-exceeded`. */
  cover(bytes: number): Promise<void> | undefined;
  /** Call this when the write has ended, whatever its outcome. */
  release(): Promise<void> | undefined;
}

/** The claim of a write that no quota limits. */
export const unlimitedClaim: QuotaClaim = {
  isOpen: true,
  cover: () => undefined,
  release: () => undefined,
};

export interface ClaimOptions {
  readonly ignoresAccount?: boolean;
  readonly ignoresContainer?: boolean;
  /** Called before the claim if a quota applies. Throws to refuse. */
  readonly authorize?: () => void;
}

/** What one API node has admitted under a quota, and how much of that has ended. Both only rise. */
export interface QuotaTally {
  readonly admitted: Amount;
  readonly ended: Amount;
}

/** Asks the other API nodes, by name. An answer is undefined if its node has become unreachable. */
export type AskPeers = (key: string) => ReadonlyMap<string, Promise<QuotaTally | undefined>>;

/** Limits per second. Null means no limit. */
export interface Rates {
  readonly requests: number | null;
  readonly bytes: number | null;
}

/** Members exchange tallies by the limit's key (docs/formats/member-calls.md). */
export interface RateLimit extends Rates {
  readonly key: string;
}

export interface Spending {
  readonly requests: number;
  readonly bytes: number;
}

export interface QuotaService {
  /**
   * Reserves `need` under the quotas of the container and its account, or fails `quota-exceeded`.
   * A limit on something that `need` omits is not checked. A new container has no ID yet.
   */
  claim(
    container: Container | Pick<Container, 'account' | 'policy'>,
    need: Partial<Amount>,
    options?: ClaimOptions,
  ): Promise<QuotaClaim>;
  /**
   * Counts `amount` against the limits, and returns the milliseconds that its spender must wait.
   * Returns null and counts nothing if more than `backlogMsMax` of a limit is spent in advance.
   */
  spend(
    limits: readonly RateLimit[],
    amount: Spending,
    backlogMsMax: number | null,
  ): Promise<number | null>;
  /** The tally for another API node. Only the main thread has tallies. */
  tally(key: string): QuotaTally;
  /** Without a transport, the running uploads of other API nodes are not seen. */
  askPeersWith(ask: AskPeers | undefined): void;
}

export const objectOfSize = (bytes: number): Amount => ({ bytes, objects: 1, entries: 1 });

/** Holds a claim while `write` runs. */
export async function withClaim<T>(
  claiming: Promise<QuotaClaim>,
  write: (claim: QuotaClaim) => Promise<T>,
): Promise<T> {
  const claim = await claiming;
  if (claim === unlimitedClaim) return await write(claim);
  try {
    return await write(claim);
  } finally {
    await claim.release();
  }
}
