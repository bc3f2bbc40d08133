/** The clients of these tests. */
import type { TestCloud } from '../../support/cloud.ts';
import type { OpenStackClient } from '../../support/openstack-client.ts';

export interface Clients {
  readonly cloud: TestCloud;
  readonly admin: OpenStackClient;
  /** A user of another project, `other`. */
  readonly member: OpenStackClient;
}

/** Call it only inside a test, when the clients exist. */
export type GetClients = () => Clients;
