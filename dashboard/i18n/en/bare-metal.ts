/** English texts about bare-metal nodes. */

export const bareMetal = {
  empty: 'No bare-metal nodes yet. Enroll one with openstack baremetal node create.',
  power: 'Power',
  on: 'On',
  off: 'Off',
  resourceClass: 'Resource class',
  cpus: 'CPUs',
  manage: 'Manage',
  inspect: 'Inspect',
  abort: 'Abort',
  provide: 'Erase and provide',
  maintenance: 'Maintenance',
  startMaintenance: 'Start maintenance',
  endMaintenance: 'End maintenance',
  erases: (node: string) =>
    `Cleaning erases all disks of ${node}. The node is then available for servers.`,
};
