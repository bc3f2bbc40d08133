/** The guides to API requests and stacks. */
// @covers docs/user docs/operator
// @needs root guest networks curl jq python3-openstackclient python3-heatclient

import { testGuides, waitForGuestImage } from './run-guides.ts';

testGuides(
  {
    'user/api-requests.md': { prints: [/idempotency-replayed: true/i, '"rel": "next"'] },
    'user/stacks.md': {
      before: waitForGuestImage,
      after: 'jq -e \'all(.resources[]; .type != "OS::Neutron::Subnet")\' project.json',
      prints: ['UPDATE_COMPLETE', 'CHECK_COMPLETE', 'RESTORE_COMPLETE', 'ADOPT_COMPLETE'],
    },
  },
  'compute: { hypervisor: fake }',
);
