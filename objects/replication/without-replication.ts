/** Replication in a process that sends nothing. It still lists containers for those that do. */
import { createDuties } from '../duties.ts';
import { type OpenReplication, replicationDuty } from './replication-service.ts';

export const withoutReplication: OpenReplication = (context) => ({
  register: () => async () => {},
  follow: (container) => createDuties(context).ensure(replicationDuty, container),
  progress: async () => ({ throughUs: 0, behind: [], consumers: [] }),
  localProgress: async () => undefined,
  close: async () => {},
});
