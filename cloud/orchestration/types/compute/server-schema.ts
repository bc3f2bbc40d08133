/** The property schema of `OS::Nova::Server`. */
import {
  boolean,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  oneOf,
  text,
} from '../schema.ts';

const diskSource = {
  device_name: text(),
  snapshot_id: lookupProperty('cinder.snapshot'),
  volume_id: lookupProperty('cinder.volume'),
  volume_size: integer(),
  delete_on_termination: boolean(),
};

const disk = {
  ...diskSource,
  boot_index: integer(),
  device_type: oneOf(['cdrom', 'disk']),
  disk_bus: oneOf(['ide', 'lame_bus', 'scsi', 'usb', 'virtio']),
  ephemeral_format: oneOf(['ext2', 'ext3', 'ext4', 'xfs', 'ntfs']),
  ephemeral_size: integer({ constraints: [{ range: { min: 1 } }] }),
  image: lookupProperty('glance.image', { formerly: ['image_id'] }),
  swap_size: integer(),
  volume_type: lookupProperty('cinder.vtype'),
};

const networkFields = {
  allocate_network: oneOf(['none', 'auto']),
  fixed_ip: text(),
  floating_ip: text(),
  network: lookupProperty('neutron.network', { formerly: ['uuid'] }),
  port: lookupProperty('neutron.port'),
  port_extra_properties: map(),
  subnet: lookupProperty('neutron.subnet'),
  tag: text(),
};

export const serverProperties = {
  admin_pass: text(inPlace),
  // Accepted but unused: the image defines the user, and agents poll the metadata address.
  admin_user: text(inPlace),
  deployment_swift_data: map({ container: text(), object: text() }, inPlace),
  availability_zone: text(),
  block_device_mapping: list(map({ ...diskSource, device_name: text(mandatory) })),
  block_device_mapping_v2: list(map(disk)),
  config_drive: boolean(),
  diskConfig: oneOf(['AUTO', 'MANUAL']),
  flavor: lookupProperty('nova.flavor', { ...mandatory, ...inPlace }),
  flavor_update_policy: oneOf(['RESIZE', 'REPLACE'], { ...inPlace, default: 'RESIZE' }),
  image: lookupProperty('glance.image', inPlace),
  image_update_policy: oneOf(['REBUILD', 'REPLACE', 'REBUILD_PRESERVE_EPHEMERAL'], {
    ...inPlace,
    default: 'REBUILD',
  }),
  key_name: lookupProperty('nova.keypair'),
  metadata: map(undefined, { ...inPlace, default: {} }),
  name: text(inPlace),
  networks: list(map(networkFields), inPlace),
  personality: map(undefined, { default: {} }),
  scheduler_hints: map(),
  security_groups: list(undefined, { default: [] }),
  software_config_transport: text({ ...inPlace, default: 'POLL_SERVER_CFN' }),
  tags: list(text(), inPlace),
  user_data: text({ ...inPlace, default: '' }),
  user_data_format: oneOf(['HEAT_CFNTOOLS', 'RAW', 'SOFTWARE_CONFIG'], {
    default: 'HEAT_CFNTOOLS',
  }),
  user_data_update_policy: oneOf(['REPLACE', 'IGNORE', 'REBUILD'], {
    ...inPlace,
    default: 'REPLACE',
  }),
};
