/**
 * The clients of these tests. The cloud has a server `uno` on a routed network `red`, an image
 * `blank`, and the flavors `small` and `more`.
 */
import type { TestCloud } from '../../../support/cloud.ts';
import type { OpenStackClient } from '../../../support/openstack-client.ts';

export interface Clients {
  readonly cloud: TestCloud;
  readonly admin: OpenStackClient;
  /** Uses compute microversion 2.42, which has features that later ones dropped. */
  readonly older: OpenStackClient;
}

/** Call it only inside a test, when the clients exist. */
export type GetClients = () => Clients;

/** Matches a server with this status and no pending task. */
export const idleWithStatus = (status: string) => ({ status, 'OS-EXT-STS:task_state': null });
