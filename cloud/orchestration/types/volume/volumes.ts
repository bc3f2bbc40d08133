/** Volumes and volume attachments. */
import { Failure } from '#common';
import { at, isEqual, isList, isMap, mapAt, textMapIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { driftBetween, pickProperties } from '../drift.ts';
import { actionFailure, inError, resourceNotReady, retirementQuery } from '../entity.ts';
import { boolean, inPlace, integer, lookupProperty, mandatory, map, text } from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType, waiting } from '../type.ts';
import { backUpVolume, restoredVolume } from './volume-backup.ts';

const volumes = { service: 'volume', version: 'volume 3.59' } as const;

async function volumeOf(
  resource: Resource,
  id: Value = resource.physicalId ?? null,
): Promise<ValueMap | undefined> {
  if (id === null) return undefined;
  const answer = await resource.request({ ...volumes, method: 'GET', path: `/volumes/${id}` });
  return mapAt(answer, 'volume');
}

async function until(
  resource: Resource,
  statuses: readonly string[],
  id?: string,
): Promise<Progress> {
  const volume = await volumeOf(resource, id ?? resource.physicalId ?? null);
  const status = textOf((volume && at(volume, 'status')) ?? 'gone');
  const more = id === undefined ? {} : { physicalId: id };
  if (statuses.includes(status)) return done(more);
  // These errors leave the contents intact.
  if (status === 'error_extending' || status === 'error_deleting')
    throw resourceNotReady('volume', status);
  if (status === 'gone' || status === 'deleted' || status.startsWith('error'))
    throw inError(`The volume is ${status}. See \`openstack volume message list\` for the cause`);
  return waiting(more);
}

const asIs = ['availability_zone', 'backup_id', 'description', 'metadata', 'multiattach', 'size'];
const settled = ['available', 'in-use'];

async function create(resource: Resource): Promise<Progress> {
  if (resource.physicalId !== undefined) return await until(resource, settled);
  const { properties } = resource;
  const { snapshot_id: snapshot, source_volid: source, volume_type: type } = properties;
  const from = properties.image ?? properties.imageRef;
  const answer = await resource.request({
    ...volumes,
    method: 'POST',
    path: '/volumes',
    body: {
      volume: {
        ...Object.fromEntries(
          asIs.flatMap((name) =>
            properties[name] === undefined ? [] : [[name, properties[name]]],
          ),
        ),
        name: at(properties, 'name') ?? resource.physicalName,
        metadata: textMapIn(properties.metadata),
        ...(from === undefined ? {} : { imageRef: from }),
        ...(snapshot === undefined ? {} : { snapshot_id: snapshot }),
        ...(source === undefined ? {} : { source_volid: source }),
        ...(type === undefined ? {} : { volume_type: type }),
      },
      ...(properties.scheduler_hints === undefined
        ? {}
        : { 'OS-SCH-HNT:scheduler_hints': properties.scheduler_hints }),
    },
  });
  return waiting({ physicalId: textOf(mapAt(answer, 'volume')?.id ?? '') });
}

const shrinking = (fromGib: number, toGib: number): string | undefined =>
  toGib < fromGib
    ? `Shrinking volume is not supported. It has ${fromGib} GiB: set size to at least ${fromGib}, not ${toGib}.`
    : undefined;

/** Compares with the actual size. A rollback does not shrink a volume that has grown. */
async function mustGrow(resource: Resource): Promise<boolean> {
  const sizeGib = Number((await volumeOf(resource))?.size);
  const desiredGib = Number(resource.properties.size ?? sizeGib);
  const why = resource.rollbackSinceMs === undefined ? shrinking(sizeGib, desiredGib) : undefined;
  if (why === undefined) return desiredGib > sizeGib;
  throw actionFailure('not-supported', `NotSupported: ${why}`);
}

async function update(resource: Resource): Promise<Progress> {
  const { properties, before, physicalId: id } = resource;
  const changed = (name: string) =>
    !isEqual(at(properties, name) ?? null, at(before, name) ?? null);
  const act = (body: ValueMap, version = volumes.version) =>
    resource.request({
      ...volumes,
      version,
      method: 'POST',
      path: `/volumes/${id}/action`,
      body,
      step: Object.keys(body)[0] ?? '',
    });
  const ready = await until(resource, settled);
  if (!ready.done) return ready;
  const grows = changed('size') && (await mustGrow(resource));
  const steps: (readonly [boolean, () => Promise<unknown>])[] = [
    [
      changed('name') || changed('description'),
      () =>
        resource.request({
          ...volumes,
          method: 'PUT',
          path: `/volumes/${id}`,
          body: {
            volume: {
              name: at(properties, 'name') ?? resource.physicalName,
              description: at(properties, 'description') ?? null,
            },
          },
        }),
    ],
    [
      changed('metadata'),
      () =>
        resource.request({
          ...volumes,
          method: 'PUT',
          path: `/volumes/${id}/metadata`,
          body: { metadata: textMapIn(properties.metadata) },
        }),
    ],
    [
      changed('read_only'),
      () => act({ 'os-update_readonly_flag': { readonly: at(properties, 'read_only') ?? false } }),
    ],
    [
      changed('volume_type'),
      () =>
        act({
          'os-retype': {
            new_type: at(properties, 'volume_type') ?? null,
            migration_policy: 'on-demand',
          },
        }),
    ],
    [grows, () => act({ 'os-extend': { new_size: at(properties, 'size') ?? null } })],
  ];
  const from = Number(at(resource.progress, 'step') ?? 0);
  for (const [index, [applies, change]] of steps.entries()) {
    if (index < from || !applies) continue;
    await change();
    return waiting({ progress: { step: index + 1 } });
  }
  return done();
}

const volumeProperties = {
  availability_zone: text(),
  backup_id: lookupProperty('cinder.backup', inPlace),
  description: text(inPlace),
  image: lookupProperty('glance.image', { formerly: ['imageRef'] }),
  metadata: map(undefined, { ...inPlace, default: {} }),
  multiattach: boolean({ default: false }),
  name: text(inPlace),
  read_only: boolean(inPlace),
  scheduler_hints: map(),
  size: integer({ ...inPlace, constraints: [{ range: { min: 1 } }] }),
  snapshot_id: lookupProperty('cinder.snapshot'),
  source_volid: lookupProperty('cinder.volume'),
  volume_type: lookupProperty('cinder.vtype', inPlace),
};

export const volume: ResourceType = {
  name: 'OS::Cinder::Volume',
  properties: volumeProperties,
  holds: { what: () => 'the contents of the volume', isRestorable: true },
  attributes: {
    attachments: 'A string representation of the list of attachments of the volume.',
    attachments_list: 'The list of attachments of the volume.',
    availability_zone: 'The availability zone in which the volume is located.',
    bootable: 'Boolean indicating if the volume can be booted or not.',
    created_at: 'The timestamp indicating volume creation.',
    display_description: 'Description of the volume.',
    display_name: 'Name of the volume.',
    encrypted: 'Boolean indicating if the volume is encrypted or not.',
    metadata: 'Key/value pairs associated with the volume.',
    metadata_values: 'Key/value pairs associated with the volume in raw dict form.',
    multiattach: 'Boolean indicating whether allow the volume to be attached more than once.',
    size: 'The size of the volume in GB.',
    snapshot_id: 'The snapshot the volume was created from, if any.',
    source_volid: 'The volume used as source, if any.',
    status: 'The current status of the volume.',
    volume_type: 'The type of the volume mapping to a backend, if any.',
  },
  propertyConflict: ({
    size,
    snapshot_id: snapshot,
    source_volid: source,
    image,
    backup_id: backup,
  }) =>
    size === undefined && [snapshot, source, backup].every((one) => one === undefined)
      ? image === undefined
        ? 'If neither "backup_id" nor "size" is provided, one of "image", "source_volid", "snapshot_id" must be specified.'
        : 'If "size" is not provided, one of "backup_id", "source_volid", "snapshot_id" must be specified.'
      : undefined,
  // The backup is restored into a new volume, so that the present contents stay restorable.
  replaces: (property, _before, after) => property === 'backup_id' && after.backup_id !== undefined,
  updateRefusal: (before, after) => shrinking(Number(before.size), Number(after.size)),
  create: async (resource) => {
    const creation = await create(resource);
    if (creation.done && at(resource.properties, 'read_only') === true)
      await resource.request({
        ...volumes,
        method: 'POST',
        path: `/volumes/${resource.physicalId}/action`,
        step: 'read-only',
        body: { 'os-update_readonly_flag': { readonly: true } },
      });
    return creation;
  },
  update,
  remove: async (resource) => {
    const shown = await volumeOf(resource);
    if (shown === undefined) return done();
    const status = textOf(at(shown, 'status') ?? '');
    // The stack or the volume's owner has deleted it restorably.
    if (status === 'deleted') return done();
    if (status === 'deleting') return waiting();
    if (status === 'in-use' || status.endsWith('ing')) {
      if (resource.nowMs - resource.begunMs > 120_000)
        throw new Failure(
          'conflict',
          'resource-in-use',
          `The volume is ${status}. See \`openstack volume message list\` for the cause`,
          { worded: true },
        );
      return waiting();
    }
    const path = `/volumes/${resource.physicalId}${retirementQuery(resource)}`;
    await resource.request({ ...volumes, method: 'DELETE', path });
    return waiting();
  },
  check: (resource) => until(resource, settled),
  // The size is not compared, because a volume cannot shrink.
  drift: async (resource) =>
    driftBetween(
      volumeProperties,
      resource.properties,
      (await volumeOf(resource)) ?? {},
      (properties) => ({
        ...pickProperties(properties, ['name', 'description']),
        metadata: textMapIn(properties.metadata),
      }),
    ),
  snapshot: backUpVolume,
  restored: restoredVolume,
  show: (resource) => volumeOf(resource),
  attribute: async (resource, name) => {
    const shown = (await volumeOf(resource)) ?? {};
    const other = {
      display_name: 'name',
      display_description: 'description',
      metadata_values: 'metadata',
      attachments_list: 'attachments',
    };
    const value = at(shown, at(other, name)?.toString() ?? name) ?? null;
    // As in Heat, these attributes are strings.
    const isText = name === 'metadata' || name === 'attachments' || typeof value === 'number';
    return isText ? JSON.stringify(value) : value;
  },
};

async function isAttached(resource: Resource, volumeId: Value, serverId: Value): Promise<boolean> {
  const shown = await volumeOf(resource, volumeId);
  const attachments = shown && at(shown, 'attachments');
  return isList(attachments) && attachments.some((one) => isMap(one) && one.server_id === serverId);
}

async function attach(resource: Resource): Promise<Progress> {
  const { instance_uuid: server = null, volume_id: id = null, mountpoint } = resource.properties;
  const shown = await volumeOf(resource, id);
  if (await isAttached(resource, id, server))
    return shown && at(shown, 'status') === 'in-use' ? done({ physicalId: textOf(id) }) : waiting();
  if (at(resource.progress, 'asked') !== undefined) {
    if (String(shown && at(shown, 'status')).startsWith('error'))
      throw inError(
        'The volume could not be attached. See `openstack server event list` for the cause',
      );
    return waiting();
  }
  await resource.post('compute', `/servers/${server}/os-volume_attachments`, {
    volumeAttachment: {
      volumeId: id,
      ...(mountpoint === undefined ? {} : { device: mountpoint }),
    },
  });
  return waiting({ progress: { asked: true } });
}

async function detach(resource: Resource, from: ValueMap): Promise<boolean> {
  const { instance_uuid: server = null, volume_id: id = null } = from;
  if (!(await isAttached(resource, id, server))) return true;
  if (at(resource.progress, 'left') === undefined)
    await resource.delete('compute', `/servers/${server}/os-volume_attachments/${id}`);
  return false;
}

export const volumeAttachment: ResourceType = {
  name: 'OS::Cinder::VolumeAttachment',
  link: 'exclusive',
  properties: {
    instance_uuid: text({ ...mandatory, ...inPlace }),
    mountpoint: text(inPlace),
    volume_id: lookupProperty('cinder.volume', { ...mandatory, ...inPlace }),
  },
  attributes: {},
  create: attach,
  update: async (resource) => {
    const moves =
      !isEqual(resource.before, resource.properties) && resource.progress.asked === undefined;
    if (moves && !(await detach(resource, resource.before)))
      return waiting({ progress: { left: true } });
    return await attach(resource);
  },
  remove: async (resource) =>
    (await detach(resource, resource.properties)) ? done() : waiting({ progress: { left: true } }),
  drift: async (resource) => {
    const { instance_uuid: server = null, volume_id: id = null } = resource.properties;
    return (await isAttached(resource, id, server)) ? {} : { instance_uuid: null };
  },
};
