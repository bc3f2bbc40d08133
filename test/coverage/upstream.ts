/** Upstream services and coverage states, which cannot be derived from our route tables. */

/** `refused` means that the API's own error is returned. */
export type State = 'works' | 'partly' | 'refused' | 'missing';

/** OpenStack's services by catalog type, including those that Pileus does not implement. */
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
