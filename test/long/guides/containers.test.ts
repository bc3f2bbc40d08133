/** The guides to containers and iSCSI. */
// @covers docs/user docs/operator
// @needs root servers networks containers containerImages qemu-utils libiscsi-bin busybox dropbear-bin curl jq python3-openstackclient

import * as fs from 'node:fs';
import { onTestFinished } from 'vitest';
import { scratchFolder } from '../../support/cloud.ts';
import { buildContainerImages } from '../hypervisors/container-images.ts';
import { testGuides } from './run-guides.ts';

testGuides({
  'user/containers.md': {
    before: async () => {
      const folder = scratchFolder('container-images');
      onTestFinished(() => fs.rmSync(folder, { recursive: true }));
      return `cp ${(await buildContainerImages(folder)).docker} web.tar`;
    },
    after: 'openstack console log show second',
    prints: [/^hello$/m, 'hi from www', 'hello from www'],
  },
  'user/iscsi.md': {
    before: 'qemu-img create -f vhdx disk.vhdx 16M',
    after:
      'until openstack volume show imported -f value -c status | grep -E "available|error"; do sleep 1; done',
    prints: ['Vendor:PILEUS', 'target_iqn', /^available$/m],
  },
});
