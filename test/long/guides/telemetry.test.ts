/** The guides to metrics, alarms and secrets. */
// @covers docs/user docs/operator
// @needs images curl python3-openstackclient python3-aodhclient python3-barbicanclient python3-gnocchiclient

import { testGuides } from './run-guides.ts';

testGuides(
  {
    'user/secrets.md': { prints: [/^correct horse$/m] },
    'user/metering.md': { prints: [/3600 \|\s+11.7/, '"status":"success"'] },
    'user/alarms.md': {
      before: `echo disk > disk.raw && openstack image create --file disk.raw disk
      openstack --os-compute-api-version 2.37 server create --image disk --flavor m1.tiny --nic none web`,
      prints: ['hooks.example/busy', 'creation'],
    },
  },
  // Without polling the alarm never changes its state, so its example webhooks are not called.
  'image: { guest: false }\ncompute: { hypervisor: fake }\nnetwork: { backend: none }\nmetering: { sweepSeconds: 0 }',
);
