/** Bugs in the handling of rollbacks that the simulations must find. */
import type { Bug } from '../bug.ts';

const guard = 'membership/witness/rollback-guard.ts';
const awaited = {
  file: 'membership/witness/awaited-witnesses.ts',
  from: '? [] : company;',
  to: '? [] : [];',
};
const members = { only: 'members', days: '0.00001' } as const;

export const rollbackBugs: readonly Bug[] = [
  {
    name: 'a device that went back keeps its purged rows through the refill',
    only: 'rollbacks',
    file: 'replicator/devices/copy/purged-rows.ts',
    from: 'return holders.every((holder) => {',
    to: 'return holders.length === 0 && holders.every((holder) => {',
  },
  {
    name: 'a device that went back votes without a refill',
    only: 'rollbacks',
    file: guard,
    from: "return isRefillable ? 'refilled' : 'kept';",
    to: "return 'kept';",
  },
  {
    name: 'a store that went back ignores the verdict',
    only: 'rollbacks',
    file: 'storage-node/store/device-store.ts',
    from: 'await (isFirst ? refill.beginAfterRollback() : refill.inherit());',
    to: '',
  },
  { ...awaited, name: 'a witness that was away vouches for a device', only: 'rollbacks' },
  { ...awaited, ...members, name: 'a witness that was away vouches for a member' },
  {
    name: 'a member that went back votes on the cluster record at once',
    ...members,
    file: guard,
    from: 'return this.folder.isOpen && !this.state.hasLostVotes;',
    to: 'return this.folder.isOpen;',
  },
];
