/** The guide to load balancers. */
import { ensurePackages } from '#server/packages';
import { testGuides, waitForGuestImage } from './run-guides.ts';

testGuides(
  {
    'user/load-balancers.md': {
      before: async () => {
        ensurePackages(['python3-octaviaclient'], 'the guide to load balancers');
        return waitForGuestImage;
      },
      prints: ['total_connections', /302 Found.*HTTP\/2 200.*hostname=shop1/s],
    },
  },
  'compute: { stopGraceMs: 1000 }',
);
