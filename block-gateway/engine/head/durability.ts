/** A volume's default durability: `replicated` if the replicas outlast a disk, else `local`. */
import type { VolumeHead } from './head.ts';

/** These can change while the gateway runs. */
export interface ClusterTraits {
  hasSeveralMachines(): boolean;
  /** Of this machine. Only the main thread knows. */
  outlastsDisk?(): boolean;
}

export const singleMachine: ClusterTraits = {
  hasSeveralMachines: () => false,
};

export function needsReplication(head: VolumeHead, cluster: ClusterTraits): boolean {
  return (
    head.durability === 'local' &&
    head.durabilityChosen !== true &&
    (cluster.hasSeveralMachines() || cluster.outlastsDisk?.() === true)
  );
}

/** Store the result only once no local log has flushed writes: `replicated` permits takeover. */
export function withDefaultDurability(head: VolumeHead, cluster: ClusterTraits): VolumeHead {
  return needsReplication(head, cluster) ? { ...head, durability: 'replicated' } : head;
}
