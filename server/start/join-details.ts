/** What `pileus join` reports about this machine, for the checks of `RoleMember.onJoin`. */
import { arch } from 'node:os';
import { describeFailoverPrograms } from '#failover/managed/install';

export async function joinDetails(): Promise<Record<string, string>> {
  return { architecture: arch(), ...(await describeFailoverPrograms()) };
}
