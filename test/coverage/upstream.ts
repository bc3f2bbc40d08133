/** What the upstream references have that a route table of ours cannot tell: the operations we are to be measured against. */

/** Whether something is there. `refused` answers the API's own error. */
export type State = 'works' | 'partly' | 'refused' | 'missing';

/** OpenStack's services by their catalog types. Those that Pileus does not run are listed as not implemented. */
export const upstreamServices: Readonly<Record<string, string>> = {
  alarming: 'alarms (Aodh)',
  baremetal: 'bare metal (Ironic)',
  'container-infra': 'Kubernetes clusters (Magnum)',
  database: 'databases (Trove)',
  dns: 'DNS (Designate)',
  'load-balancer': 'load balancers (Octavia)',
  message: 'message queues (Zaqar)',
  'shared-file-system': 'shared file systems (Manila)',
  workflow: 'workflows (Mistral)',
};
