/** Replication in a process that sends nothing. It still lists containers for those that do. */
import { createDuties } from '../duties.ts';
import { type OpenReplication, replicationDuty } from './replication-service.ts';

export const withoutReplication: OpenReplication = (context) => ({
  register: () => async () => {},
  follow: (place) => createDuties(context).ensure(replicationDuty, place),
  progress: async () => ({ throughUs: 0, behind: [], consumers: [] }),
  localProgress: async () => undefined,
  close: async () => {},
});
