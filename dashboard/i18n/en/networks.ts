/** English texts about networks. */
export const networks = {
  title: 'Networks',
  name: 'Name',
  addresses: 'Subnets',
  out: 'External gateway',
  'new': 'New network',
  leadsOut: 'Add a router to the external network',
  delete: (name: string) => `Delete ${name}`,
  deleteWhy:
    'The network’s router is deleted too, unless it serves other networks. Detach all servers first.',
  diagram: 'Topology',
  choose: 'Select two resources, or drag one onto the other, to connect or disconnect them.',
  chosen: (name: string) => `${name} is selected. Select the resource to connect or disconnect.`,
  open: (name: string) => `Open ${name}`,
  drawn: (count: number) => `The topology shows the first ${count} resources of each type.`,
  newRouter: 'Create router',
  kinds: { router: 'router', server: 'server', network: 'network', outside: 'external' },
  connect: (one: string, other: string) => `Connect ${one} with ${other}`,
  disconnect: (one: string, other: string) => `Disconnect ${one} from ${other}`,
  plan: 'Planned changes',
  apply: 'Apply',
  forget: 'Discard',
};
