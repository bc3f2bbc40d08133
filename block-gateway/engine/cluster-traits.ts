/** What the gateway must know of its cluster. It can change while the gateway runs. */
export interface ClusterTraits {
  hasSeveralMachines(): boolean;
}

export const singleMachine: ClusterTraits = {
  hasSeveralMachines: () => false,
};
