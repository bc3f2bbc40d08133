/** `openstack image …`. */
import { done, gone, has, lists, listsBy, prints, reaches, type Step } from './steps.ts';

const id = '5d3d4b5c-6f0f-4f0e-9c55-0a1b2c3d4e5f';

export const images: readonly Step[] = [
  has(
    `image create i1 --id ${id} --container-format bare --disk-format raw --min-disk 1 --min-ram 64 --file $files/blank.raw --protected --community --property a=b --tag t --project friends --project-domain Default`,
    {
      id,
      container_format: 'bare',
      disk_format: 'raw',
      min_disk: 1,
      min_ram: 64,
      protected: true,
      visibility: 'community',
      owner: '$friends',
      tags: ['t'],
    },
  ),
  has(`image show ${id} --human-readable`, { size: '1M', status: 'active' }),
  has('image create i2 --unprotected --private --progress --file $files/text --disk-format raw', {
    protected: false,
    visibility: 'private',
  }),
  has('image create i3 --import --shared --disk-format raw --file $files/blank.raw', {
    visibility: 'shared',
  }),
  reaches('image show i3', { status: 'active' }),
  has('image create i4 --public', { status: 'queued', visibility: 'public' }),
  prints(
    'image create i5 --file $files/blank.raw --disk-format raw --sign-key-path $files/rsa.pem --sign-cert-id 2ab1b9d3-4b1c-4f0c-8a3e-6c2e3f1b9a77',
    /Signature verification is not implemented/,
  ),
  has('volume create source --size 1', { name: 'source' }),
  reaches('volume show source', { status: 'available' }),
  // The client warns that it ignores --force.
  prints(
    'image create i6 --volume source --force --disk-format raw --container-format bare -f value',
    /^bare\nraw\n/,
  ),
  reaches('image show i6', { status: 'active' }),
  ...done('volume delete source'),
  ...[
    ...['--location', '--copy-from', '--checksum', '--store', '--size'].map((option) =>
      prints(`image create i7 ${option} 1`, /no longer supported|not supported|removed/i),
    ),
  ],
  lists('image list --community', 'i1'),
  lists('image list --shared --name i3', 'i3'),
  lists('image list --public --name i4', 'i4'),
  lists('image list --private --name i2', 'i2'),
  lists('image list --all --name i2', 'i2'),
  lists('image list --community --property a=b', 'i1'),
  lists('image list --community --property a=c'),
  lists('image list --status queued', 'i4'),
  lists('image list --community --project friends --project-domain Default --tag t', 'i1'),
  lists('image list --community --tag u'),
  has('image list --long --community --sort name:desc --limit 1 --page-size 1', [
    { Name: 'i1', Protected: true, Project: '$friends', Tags: ['t'] },
  ]),
  lists('image list --name i4 --marker i4'),

  ...done('image set i4 --hidden'),
  lists('image list --hidden', 'i4'),
  lists('image list --public --name i4'),
  ...done(
    'image set i4 --unhidden --name i44 --min-disk 2 --min-ram 3 --container-format ovf --disk-format vhd --private --protected --property c=d --tag v',
    'image set i44 --architecture x86_64 --instance-id 3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a77 --kernel-id 3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a78 --os-distro debian --os-version 12 --ramdisk-id 3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a79',
  ),
  has('image show i44', {
    name: 'i44',
    min_disk: 2,
    min_ram: 3,
    container_format: 'ovf',
    disk_format: 'vhd',
    visibility: 'private',
    protected: true,
    tags: ['v'],
    properties: {
      c: 'd',
      architecture: 'x86_64',
      os_distro: 'debian',
      os_version: '12',
      instance_id: '3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a77',
      os_hidden: false,
      kernel_id: '3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a78',
      ramdisk_id: '3f1b9a77-4b1c-4f0c-8a3e-6c2e3f1b9a79',
    },
  }),
  ...done('image unset i44 --tag v --property c', 'image set i44 --unprotected'),
  has('image show i44', { tags: [], protected: false }),
  ...done('image set i2 --deactivate'),
  has('image show i2', { status: 'deactivated' }),
  ...done('image set i2 --activate --public', 'image set i2 --community', 'image set i2 --shared'),
  has('image show i2', { status: 'active', visibility: 'shared' }),
  has('image add project i3 friends --project-domain Default', { status: 'pending' }),
  listsBy('Member ID', 'image member list i3 --project-domain Default', '$friends'),
  has('image add project i3 admin', { status: 'pending' }),
  ...done('image set i3 --accept --project admin --project-domain Default'),
  lists('image list --shared --member-status accepted --name i3', 'i3'),
  ...done('image set i3 --reject', 'image set i3 --pending'),
  ...done('image remove project i3 friends --project-domain Default'),
  ...done('image save i2 --file $files/saved'),
  ...done(`image set ${id} --unprotected`, `image delete ${id} i2 i3 i44 i6`),
  gone('image show i44'),
];
