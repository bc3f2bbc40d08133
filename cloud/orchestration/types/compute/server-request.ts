/** Converts a server's properties to a compute API request. */
import { at, isList, isMap, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { withAgents, withInitData } from '../heat/mime.ts';
import type { Resource } from '../type.ts';
import { networkOf } from './server-networks.ts';

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

export interface ServerRequest {
  readonly body: ValueMap;
  readonly version: string;
}

export async function serverRequest(resource: Resource): Promise<ServerRequest> {
  const { properties } = resource;
  const specs = at(properties, 'networks');
  const networks = isList(specs) ? specs.filter(isMap) : undefined;
  const allocated = networks
    ?.map((one) => at(one, 'allocate_network'))
    .find((one) => one !== undefined);
  const groups = at(properties, 'security_groups');
  const disks = disksOf(properties);
  const hasKinds = disks.some((one) => one.volume_type !== undefined);
  const server = {
    name: at(properties, 'name') ?? resource.physicalName,
    flavorRef: at(properties, 'flavor') ?? null,
    ...picked(properties, { image: 'imageRef', key_name: 'key_name', admin_pass: 'adminPass' }),
    ...picked(properties, { availability_zone: 'availability_zone', config_drive: 'config_drive' }),
    ...picked(properties, { diskConfig: 'OS-DCF:diskConfig' }),
    metadata: metadataOf(properties),
    ...(await userData(resource)),
    ...(disks.length === 0 ? {} : { block_device_mapping_v2: disks }),
    ...(isList(groups) && groups.length > 0
      ? { security_groups: groups.map((name) => ({ name })) }
      : {}),
    ...personality(properties),
    ...(allocated !== undefined
      ? { networks: allocated }
      : networks === undefined || networks.length === 0
        ? hasKinds && { networks: 'auto' }
        : {
            networks: await Promise.all(
              networks.map((one, index) => networkOf(resource, one, index)),
            ),
          }),
  };
  const hints = at(properties, 'scheduler_hints');
  return {
    body: { server, ...(hints === undefined ? {} : { 'os:scheduler_hints': hints }) },
    // Later microversions require networks, and accept no personality files.
    version: hasKinds ? '2.67' : allocated === undefined ? '2.36' : '2.37',
  };
}

const picked = (properties: ValueMap, names: Readonly<Record<string, string>>): ValueMap =>
  Object.fromEntries(
    Object.entries(names).flatMap(([name, other]) => {
      const value = at(properties, name);
      return value === undefined ? [] : [[other, value]];
    }),
  );

/** Metadata values must be strings, so maps and lists are written as JSON. */
export function metadataOf(properties: ValueMap): ValueMap {
  const metadata = at(properties, 'metadata');
  if (!isMap(metadata)) return {};
  return Object.fromEntries(
    Object.entries(metadata).map(([key, value]) => [key, value === null ? '' : textOf(value)]),
  );
}

/** `user_data` is either text or the id of a software config. */
export async function userData(resource: Resource): Promise<ValueMap> {
  const input = textOf(at(resource.properties, 'user_data') ?? '');
  const config = uuid.test(input) ? await resource.configs.find(input) : undefined;
  const own = textOf(config?.config ?? input);
  const format = at(resource.properties, 'user_data_format');
  // CloudFormation templates put the instructions for `cfn-init` in the metadata.
  const { metadata } = resource;
  const hasInit = isMap(metadata) && at(metadata, 'AWS::CloudFormation::Init') !== undefined;
  const text =
    format === 'SOFTWARE_CONFIG'
      ? withAgents(own)
      : hasInit && format !== 'RAW'
        ? withInitData(own, metadata)
        : own;
  return text === '' ? {} : { user_data: Buffer.from(text).toString('base64') };
}

function personality(properties: ValueMap): ValueMap {
  const files = at(properties, 'personality');
  if (!isMap(files) || Object.keys(files).length === 0) return {};
  const contents = (text: Value) => Buffer.from(textOf(text)).toString('base64');
  return {
    personality: Object.entries(files).map(([path, text]) => ({ path, contents: contents(text) })),
  };
}

function disksOf(properties: ValueMap): ValueMap[] {
  const older = mapsIn(properties.block_device_mapping);
  const disks = mapsIn(properties.block_device_mapping_v2);
  const old = older.map((disk) => ({
    ...disk,
    boot_index: String(disk.device_name).endsWith('a') ? 0 : -1,
  }));
  const boots =
    at(properties, 'image') !== undefined ||
    [...old, ...disks].some(({ boot_index: index }) => index === 0);
  // By default the server boots from the first disk that is not blank.
  const root = boots ? undefined : disks.find((one) => one.boot_index === undefined && isFull(one));
  return [...old, ...disks].map((one) => diskOf(one === root ? { ...one, boot_index: 0 } : one));
}

const isFull = ({ volume_id: volume, snapshot_id: snapshot, image }: ValueMap): boolean =>
  [volume, snapshot, image].some((one) => one !== undefined);

function diskOf(disk: ValueMap): ValueMap {
  const {
    volume_id: volume,
    snapshot_id: snapshot,
    image,
    swap_size: swap,
    ephemeral_size: blank,
  } = disk;
  const {
    boot_index: index,
    volume_size: size,
    delete_on_termination: goes,
    ephemeral_format: format,
  } = disk;
  const source =
    volume !== undefined
      ? { source_type: 'volume', destination_type: 'volume', uuid: volume }
      : snapshot !== undefined
        ? { source_type: 'snapshot', destination_type: 'volume', uuid: snapshot }
        : image !== undefined
          ? { source_type: 'image', destination_type: 'volume', uuid: image }
          : { source_type: 'blank', destination_type: 'local' };
  const sizeGib = size ?? swap ?? blank;
  return {
    ...source,
    boot_index: index ?? -1,
    delete_on_termination: goes ?? false,
    ...(sizeGib === undefined ? {} : { volume_size: sizeGib }),
    ...(swap === undefined ? {} : { guest_format: 'swap' }),
    ...(format === undefined ? {} : { guest_format: format }),
    ...picked(disk, {
      device_name: 'device_name',
      device_type: 'device_type',
      disk_bus: 'disk_bus',
      volume_type: 'volume_type',
    }),
  };
}
