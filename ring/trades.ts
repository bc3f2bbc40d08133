/** Shifts single partitions between quotas where that saves a move or improves dispersion. */
import { addAlongPath, depthMax, type Tree, weightedLeaves } from './tree.ts';

export interface QuotaInput {
  readonly tree: Tree;
  readonly targets: Float64Array;
  readonly partitions: number;
  /** By domain: the most replicas of one partition under an even split. */
  readonly allowed: Float64Array;
  /** All replicas of all partitions. */
  readonly slots: number;
  /** The current replicas of each device, indexed by leaf. */
  readonly held: Int32Array;
}

/** A quota differs from its exact target by less than this many partitions. */
export const deviationMax = 2;

export interface TradeInput extends QuotaInput {
  /** Changed in place. */
  readonly quotas: Int32Array;
  /** The largest deviation from its weight a device may have, as a fraction. */
  readonly tolerated: number;
  readonly fairShare: (leaf: number) => number;
}

export function tradeQuotas(input: TradeInput): void {
  const trader = new QuotaTrader(input);
  const leaves = weightedLeaves(input.tree);
  for (const saving of [true, false]) {
    const buyers = leaves.filter((leaf) => trader.mayBuy(leaf, saving));
    for (const seller of leaves) {
      for (let at = 0; at < buyers.length && trader.maySell(seller);) {
        const buyer = buyers[at] as number;
        if (trader.mayBuy(buyer, saving) && trader.fits(seller, buyer, saving)) {
          trader.trade(seller, buyer);
        } else at++;
      }
    }
  }
}

/** Whether the quota is close enough to both the device's target and its weighted share. */
export function isTolerable(
  by: Pick<TradeInput, 'targets' | 'partitions' | 'tolerated'> & { readonly fair: number },
  leaf: number,
  quota: number,
): boolean {
  const exact = (by.targets[leaf] as number) * by.partitions;
  if (Math.abs(quota - exact) >= deviationMax || quota > by.partitions) return false;
  return Math.abs(quota / by.fair - 1) <= by.tolerated;
}

class QuotaTrader {
  private readonly input: TradeInput;
  private readonly tree: Tree;
  private readonly floor: Int32Array;
  private readonly ceiling: Int32Array;
  private readonly crowded: Uint8Array;

  constructor(input: TradeInput) {
    const { tree, targets, allowed, partitions, quotas } = input;
    this.input = input;
    this.tree = tree;
    this.crowded = Uint8Array.from(targets, (target, domain) =>
      target > (allowed[domain] as number) ? 1 : 0,
    );
    this.floor = quotas.map((quota) => Math.floor(quota / partitions) * partitions);
    this.ceiling = quotas.map((quota, domain) =>
      this.crowded[domain] === 1 ? quota : Math.ceil(quota / partitions) * partitions,
    );
  }

  /** Only a device that would otherwise receive a replica gives up quota. */
  maySell(leaf: number): boolean {
    const quota = this.input.quotas[leaf] as number;
    return quota > (this.input.held[leaf] as number) && this.tolerates(leaf, quota - 1);
  }

  /** More quota saves a move for a device that would otherwise lose a replica. */
  mayBuy(leaf: number, saving: boolean): boolean {
    const quota = this.input.quotas[leaf] as number;
    const full = quota < (this.input.held[leaf] as number);
    return full === saving && this.tolerates(leaf, quota + 1);
  }

  private tolerates(leaf: number, quota: number): boolean {
    return isTolerable({ ...this.input, fair: this.input.fairShare(leaf) }, leaf, quota);
  }

  /** Below their common ancestor, the seller's domains keep their floors, the buyer's ceilings. */
  fits(seller: number, buyer: number, saving: boolean): boolean {
    const { quotas } = this.input;
    if (seller === buyer) return false;
    let relieved = saving;
    let from = seller;
    let to = buyer;
    for (let depth = depthMax; depth > 0 && from !== to; depth--) {
      if ((quotas[from] as number) <= (this.floor[from] as number)) return false;
      if ((quotas[to] as number) >= (this.ceiling[to] as number)) return false;
      if (this.crowded[to] === 1) return false;
      if (this.crowded[from] === 1) relieved = true;
      from = this.tree.parent[from] as number;
      to = this.tree.parent[to] as number;
    }
    return relieved;
  }

  trade(seller: number, buyer: number): void {
    const { quotas } = this.input;
    addAlongPath(this.tree, quotas, seller, -1);
    addAlongPath(this.tree, quotas, buyer, 1);
  }
}
