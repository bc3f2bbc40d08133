/** Replication in a process without a follower. It only updates the work index. */
import { createDuties } from '../duties.ts';
import { type OpenReplication, replicationDuty } from './replication-service.ts';

export const withoutReplication: OpenReplication = (context) => ({
  register: () => async () => {},
  follow: (container) => createDuties(context).ensure(replicationDuty, container),
  progress: async () => ({ throughUs: 0, behind: [], consumers: [] }),
  localProgress: async () => undefined,
  close: async () => {},
});
