/** What a bucket's settings name as their targets. */
import type { Container } from '#objects';
import type { UsedRight } from '../access/delegation.ts';
import type { Inventory } from './inventory.ts';
import type { ReplicationRule } from './replication-rule.ts';

/** A bucket whose configuration starts background work. Each function throws to refuse. */
export interface Configured {
  readonly container: Container;
  /** `bucket` is another bucket of the same project. Fails `container-missing`. */
  delegate(right: Omit<UsedRight, 'bucket'>, bucket?: string): Promise<void>;
  delegateInventory(inventory: Inventory): Promise<void>;
  delegateReplication(rule: ReplicationRule): Promise<void>;
}
