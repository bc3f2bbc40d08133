/** The guide to load balancers. */
// @covers docs/user docs/operator
// @needs root guest networks balancers curl openssl python3-openstackclient python3-barbicanclient python3-octaviaclient

import { testGuides, waitForGuestImage } from './run-guides.ts';

testGuides(
  {
    'user/load-balancers.md': {
      before: waitForGuestImage,
      prints: ['total_connections', /302 Found.*HTTP\/2 200.*hostname=shop1/s],
    },
  },
  'compute: { stopGraceMs: 1000 }',
);
