/** The untested options and commands of the `openstack` client, with reasons. */

export interface Reason {
  readonly which: RegExp;
  readonly what: string;
  readonly why: string;
}

const beside = 'belongs to a service beside Neutron that is not here';

export const reasons: readonly Reason[] = [
  {
    which: /^(bgp|bgpvpn|sfc) /,
    what: 'bgp, bgpvpn, sfc',
    why: beside,
  },
  {
    which: /^(network (log|loggable|segment|meter|l3 conntrack) ?|local ip )/,
    what: 'network log, network loggable, network segment, network meter, network l3 conntrack, local ip',
    why: 'the whole verb is refused, which is tried by network-client.test.ts',
  },
  {
    which: /^(firewall|taas|tap) /,
    what: 'firewall, tap',
    why: 'all-functions.test.ts runs the commands of their guides',
  },
  { which: /^vpn /, what: 'vpn', why: 'its verbs are tried by vpn-clients.test.ts' },
  {
    which: /^compute agent /,
    what: 'compute agent',
    why: 'Nova has taken it out; it answers that there is nothing',
  },
  {
    which: / --extra-property$/,
    what: '--extra-property',
    why: 'names whatever attribute the API has: tried with networks',
  },
  {
    which: /^stack event list --follow$/,
    what: 'stack event list --follow',
    why: 'does not end by itself',
  },
  {
    which: /^server ssh/,
    what: 'server ssh',
    why: 'only starts ssh: openstack-server.test.ts goes into a real guest',
  },
  {
    which:
      /^(aggregate|allocation|compute|extension|host|hypervisor|orchestration|resource|server|software|stack|trait) (?!.* -)/,
    what: 'verbs of servers, hosts, resource providers and stacks without options',
    why: 'tried by openstack-server-verbs.test.ts',
  },
];
