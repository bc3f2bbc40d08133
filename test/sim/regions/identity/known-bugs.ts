/** Planted bugs of identity in joined regions. */
import type { Bug } from '../../known-bugs.ts';

const bugs: readonly Bug[] = [
  {
    name: 'revocation: a token is revoked only by its time of issue',
    file: 'cloud/identity/rules/context.ts',
    from: 'cutoffUs !== undefined && cutoffUs <',
    to: 'false && cutoffUs <',
  },
  {
    name: "revocation: a former home's revocations are discarded",
    file: 'cloud/identity/regions/merge-histories.ts',
    from: "(takes === 'revocations' && grants.has(ours.kind))",
    to: 'false',
  },
  {
    name: 'revocation: a key survives that a replaced password created',
    file: 'cloud/identity/regions/reconcile.ts',
    from: 'hasLostLogin(dot.by) ||',
    to: '',
  },
  {
    name: "revocation: a removed region's token key goes on verifying",
    file: 'cloud/identity/regions/removed-regions.ts',
    from: 'return removedRegions.some(({ id }) => id === region);',
    to: 'return false;',
  },
  {
    name: 'a home that was rolled back is not refilled',
    file: 'cloud/identity/regions/reconcile.ts',
    from: "? 'revocations' : 'all';",
    to: "? 'revocations' : 'none';",
  },
  {
    name: "a removed region's endpoints are cleaned up by its name",
    file: 'cloud/identity/regions/removed-regions.ts',
    from: '({ id }) => !lists.some((ids) => ids.includes(id))',
    to: '({ name }) => !view.peers.some((peer) => peer.name === name)',
    also: [
      {
        file: 'cloud/identity/regions/removed-regions.ts',
        from: 'db: Db, { removedRegions }: RegionView): Promise<RemovalPlan> {',
        to: 'db: Db, view: RegionView): Promise<RemovalPlan> { const { removedRegions } = view;',
      },
    ],
  },
];

export const regionIdentityBugs: readonly Bug[] = bugs.map((bug) => ({
  ...bug,
  only: 'region-identity',
}));
