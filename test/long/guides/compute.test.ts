/** The guides to servers, compute hosts and billing. */
// @covers docs/user docs/operator
// @needs root guest networks curl jq openssh-client python3-openstackclient python3-aodhclient python3-cloudkittyclient

import { testGuides, waitForGuestImage } from './run-guides.ts';

testGuides(
  {
    'user/servers.md': {
      before: waitForGuestImage,
      after: 'openstack server list -f value -c Name -c Flavor',
      prints: ['/compute-console', 'app-copy m1.small'],
    },
    'operator/compute-hosts.md': {
      before: `${waitForGuestImage}
      openstack --os-compute-api-version 2.37 server create --image pileus-guest --flavor m1.tiny --nic none --wait web`,
      prints: [/completed.*live-migration/],
    },
    'operator/billing.md': { prints: ['"hour":"0.04800"', '"would_be"', '"matches":true'] },
  },
  'compute: { hosts: 2, stopGraceMs: 1000 }',
);
