/** Planted bugs of the link between regions. */
import type { Bug } from '../../bug.ts';

const bugs: readonly Bug[] = [
  {
    name: "the sender's lease outlasts the takeover delay",
    file: 'replicator/regions/lag-board.ts',
    from: 'const leaseMs = 7_000;',
    to: 'const leaseMs = 12_000;',
  },
  {
    name: 'a lag source without a result does not hold the lag back',
    file: 'replicator/regions/lag-board.ts',
    from: '? last.atUs : known.syncedUntilUs',
    to: '? last.atUs : Number.POSITIVE_INFINITY',
  },
  {
    name: 'an invitation admits a second region',
    file: 'replicator/regions/invitations.ts',
    from: 'usedBy === fingerprint && !wasRemovedSince',
    to: '!wasRemovedSince',
  },
  {
    name: 'a heartbeat has no timeout of its own',
    file: 'replicator/regions/joined-regions.ts',
    from: "'link/heartbeat', args, silentMsMax",
    to: "'link/heartbeat', args",
  },
  {
    name: 'a confirmation is relied on before a later position is witnessed',
    file: 'replicator/regions/joined-regions.ts',
    from: 'return isUrgent',
    to: 'return true',
  },
  {
    name: 'the lag stays known during a refill',
    file: 'replicator/regions/lag-board.ts',
    from: 'if (refill !== undefined) {',
    to: 'if (false) {',
  },
  {
    name: 'a failed comparison ends a refill',
    file: 'replicator/regions/rollback/refills.ts',
    from: "if (error !== '') return { error };",
    to: '',
  },
];

export const regionLinkBugs: readonly Bug[] = bugs.map((bug) => ({ ...bug, only: 'region-link' }));
