/** API coverage of the bare-metal service (Ironic). */
import type { Routes } from '../../cloud/baremetal/resources/requests.ts';

export const bareMetalRows = (routes: Routes): string[][] => [
  ...routes.map(({ method, path, policy }) => [
    `\`${method} ${path}\``,
    ...(policy === 'any-token' ? ['refused', '501'] : ['works', `\`${policy}\``]),
  ]),
  [
    'Provision targets `adopt`, `rescue`, `unrescue`; config drives and deploy steps',
    'refused',
    '501',
  ],
  [
    'Drivers other than `redfish`; Redfish sessions; owners, lessees and conductor groups',
    'refused',
    '400',
  ],
  [
    '`deploy_kernel` and `deploy_ramdisk`; partition images and image URLs; `physical_network` of a port',
    'refused',
    '400',
  ],
  ['Clean steps other than `erase_devices` and `erase_devices_metadata`', 'refused', '400'],
];
