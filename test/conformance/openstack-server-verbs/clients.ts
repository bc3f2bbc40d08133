/** Who talks to the cloud in these tests. It has a server `uno` in a network `red` that leads out, an image `blank`, and flavors `small` and `more`. */
import type { TestCloud } from '../../support/cloud.ts';
import type { OpenStackClient } from '../../support/openstack-client.ts';

export interface Clients {
  readonly cloud: TestCloud;
  readonly admin: OpenStackClient;
  /** Asks by version 2.42 of the compute API, which still has what later ones dropped. */
  readonly older: OpenStackClient;
}

/** Inside a test: before that there are none. */
export type Of = () => Clients;

/** A server of this status with which nothing is being done any more. */
export const at = (status: string) => ({ status, 'OS-EXT-STS:task_state': null });

/** How long a change may take on a machine that has much else to do. */
