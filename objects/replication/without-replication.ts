/** Replication in a process without a follower. It only updates the work index. */
import { createWorkIndex } from '../work-index.ts';
import { type OpenReplication, replicationWorkKind } from './replication-service.ts';

export const withoutReplication: OpenReplication = (context) => ({
  register: () => async () => {},
  follow: (container) => createWorkIndex(context).ensure(replicationWorkKind, container),
  progress: async () => ({ throughUs: 0, behind: [], consumers: [] }),
  localProgress: async () => undefined,
  close: async () => {},
});
