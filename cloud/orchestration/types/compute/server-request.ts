/** A server's properties as the compute service wants them. */
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { withAgents, withInitData } from '../heat/mime.ts';
import type { Resource } from '../type.ts';
import { networkOf } from './server-networks.ts';

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

export interface ServerRequest {
  readonly body: ValueMap;
  readonly version: string;
}

export async function serverRequest(thing: Resource): Promise<ServerRequest> {
  const { properties } = thing;
  const given = at(properties, 'networks');
  const networks = isList(given) ? given.filter(isMap) : undefined;
  const allocated = networks
    ?.map((one) => at(one, 'allocate_network'))
    .find((one) => one !== undefined);
  const groups = at(properties, 'security_groups');
  const disks = disksOf(properties);
  const hasKinds = disks.some((one) => one.volume_type !== undefined);
  const server = {
    name: at(properties, 'name') ?? thing.physicalName,
    flavorRef: at(properties, 'flavor') ?? null,
    ...picked(properties, { image: 'imageRef', key_name: 'key_name', admin_pass: 'adminPass' }),
    ...picked(properties, { availability_zone: 'availability_zone', config_drive: 'config_drive' }),
    ...picked(properties, { diskConfig: 'OS-DCF:diskConfig' }),
    metadata: metadataOf(properties),
    ...(await userData(thing)),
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
            networks: await Promise.all(networks.map((one, index) => networkOf(thing, one, index))),
          }),
  };
  const hints = at(properties, 'scheduler_hints');
  return {
    body: { server, ...(hints === undefined ? {} : { 'os:scheduler_hints': hints }) },
    // Later ones want networks to be said, and take no files.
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

/** Values are text there; maps and lists are written as JSON. */
export function metadataOf(properties: ValueMap): ValueMap {
  const metadata = at(properties, 'metadata');
  if (!isMap(metadata)) return {};
  return Object.fromEntries(
    Object.entries(metadata).map(([key, value]) => [key, value === null ? '' : textOf(value)]),
  );
}

/** Text, or the id of a configuration that the stack keeps. */
export async function userData(thing: Resource): Promise<ValueMap> {
  const given = textOf(at(thing.properties, 'user_data') ?? '');
  const config = uuid.test(given) ? await thing.configs.find(given) : undefined;
  const own = textOf(config?.config ?? given);
  const format = at(thing.properties, 'user_data_format');
  // Templates of CloudFormation say there what `cfn-init` shall do on the server.
  const { metadata } = thing;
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
  const [older, disks] = ['block_device_mapping', 'block_device_mapping_v2'].map((name) => {
    const all = at(properties, name);
    return isList(all) ? all.filter(isMap) : [];
  }) as [ValueMap[], ValueMap[]];
  const old = older.map((disk) => ({
    ...disk,
    boot_index: String(disk.device_name).endsWith('a') ? 0 : -1,
  }));
  const boots =
    at(properties, 'image') !== undefined ||
    [...old, ...disks].some(({ boot_index: index }) => index === 0);
  // Where nothing else is said, the first disk that has anything on it.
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
  const wanted = size ?? swap ?? blank;
  return {
    ...source,
    boot_index: index ?? -1,
    delete_on_termination: goes ?? false,
    ...(wanted === undefined ? {} : { volume_size: wanted }),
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
