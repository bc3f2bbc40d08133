/** English texts of errors. */
export const errors = {
  refused: 'The request was refused.',
  failed: 'The request failed. Retry, or give an administrator the request ID.',
  reported: (quote: string) => `The service reports: ${quote}`,
  empty: 'Enter a value that is not blank.',
  overQuota: (quota: string, used: string, limit: string, more: string) =>
    `The project’s quota of ${quota} is ${limit}. It uses ${used}, and this needs ${more} more. Delete what you no longer need, or ask an administrator to raise the quota.`,
  routerOverlap: (cidr: string, other: string) =>
    `The range ${cidr} overlaps ${other}, to which the router is already connected. Choose another range.`,
  statuses: {
    '403': 'Access is denied.',
    '404': 'The resource was not found.',
    '503': 'The service is unavailable. Retry in a moment.',
  },
  codes: {
    'forbidden-action': 'Your role in this project does not allow this. Ask an administrator.',
    unauthorized: 'Your session has ended. Log in again.',
    'rate-limited': 'You have sent too many requests. Wait a moment and retry.',
    'not-found': 'The resource no longer exists. Reload the page.',
    duplicate: 'This name is already in use. Choose another name.',
    'value-invalid': 'This value is not valid. Check its format.',
    locked: 'The server is locked. Ask whoever locked it to unlock it.',
    'wrong-state': 'The server’s present state does not allow this. Check its status and retry.',
    'volume-has-client':
      'The volume is in use by an NBD or iSCSI client. Stop that client. If it has stopped, release the volume on its page.',
    'volume-has-server':
      'The volume’s server is not shut down. Shut it down, or detach the volume.',
    'volume-has-attachment':
      'The volume is attached to a host that may be writing. Stop its client and detach the volume.',
    'has-snapshots':
      'The volume’s snapshots would be lost with its content. Delete them on the volume’s page first.',
    'has-undo-points':
      'The volume’s undo points would be lost with its content. Delete them on the volume’s page first.',
    'undo-points-full':
      'There is no room for another undo point. Delete one, or wait until the oldest expires.',
    'no-history': 'The volume has no history for this time. Choose a time within its retention.',
    'subnet-too-small': 'This address range is too small. Use a prefix length of at most 30.',
    'subnet-overlaps':
      'This address range overlaps another subnet of the network. Choose another range.',
    'subnet-without-gateway':
      'The subnet has no gateway address, which a router needs. Give it one first.',
    'router-connected': 'The router is already connected to this network.',
    'network-in-use': 'The network still has servers or other ports. Disconnect them first.',
    'subnet-in-use': 'Servers or other ports have addresses of this subnet. Disconnect them first.',
    'router-interface-in-use-by-floating-ip':
      'Floating IPs depend on this connection. Disassociate them first.',
    'external-gateway-for-floating-ip-not-found':
      'The server’s network has no router to the public network. Connect it to one first.',
    'security-group-in-use':
      'Servers or other ports use this security group. Remove it from them first.',
    'security-group-rule-exists': 'The security group already has this rule.',
    'security-group-invalid-port-range':
      'The first port is higher than the last. Enter a range such as 8000-8080.',
    'security-group-invalid-port-value': 'Enter ports from 1 to 65535.',
    NoSuchBucket: 'The bucket does not exist. It may have been deleted.',
    NoSuchKey: 'The object does not exist. It may have been deleted.',
  },
  keywords: {
    minLength: (n: string) => `Enter at least ${n} characters.`,
    maxLength: (n: string) => `Enter at most ${n} characters.`,
    minimum: (n: string) => `Enter at least ${n}.`,
    maximum: (n: string) => `Enter at most ${n}.`,
  },
  quotas: {
    instances: 'servers',
    cores: 'vCPUs',
    ram: 'memory',
    key_pairs: 'key pairs',
    volumes: 'volumes',
    gigabytes: 'volume storage',
    snapshots: 'snapshots',
    backups: 'backups',
    backup_gigabytes: 'backup storage',
    network: 'networks',
    subnet: 'subnets',
    router: 'routers',
    port: 'ports',
    floatingip: 'floating IPs',
    security_group: 'security groups',
    security_group_rule: 'security group rules',
  },
};
