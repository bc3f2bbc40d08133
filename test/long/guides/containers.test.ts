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
    // The guide only mentions Cinder's attachments, and the import of a disk as an image.
    after: `openstack volume create --size 1 shared
    until [ "$(openstack volume show shared -f value -c status)" = available ]; do sleep 1; done
    cinder --os-volume-api-version 3.59 attachment-create shared --connect True --initiator iqn.1998-01.com.vmware:esx1 --host esx1
    attachment=$(cinder --os-volume-api-version 3.59 attachment-list --volume-id "$(openstack volume show shared -f value -c id)" | awk '$6 == "attaching" { print $2 }')
    cinder --os-volume-api-version 3.59 attachment-complete "$attachment"
    openstack image create --disk-format vhdx --file disk.vhdx from-hyperv
    openstack volume create --image from-hyperv --size 1 from-image
    until openstack volume show from-image -f value -c status | grep -E "available|error"; do sleep 1; done`,
    prints: ['Vendor:PILEUS', 'target_iqn', /^available$/m],
  },
});
