/** Images that the image service downloads from a URL. */
import { at, isEqual, isMap, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { inError, resourceNotFoundFailure, resourceNotReady } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  mandatory,
  map,
  oneOf,
  type Schema,
  text,
} from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType, waiting } from '../type.ts';

const image = { service: 'image' } as const;

const patchType = 'application/openstack-images-v2.1-json-patch';

async function imageOf(resource: Resource): Promise<ValueMap | undefined> {
  if (resource.physicalId === undefined) return undefined;
  return await resource.get('image', `/v2/images/${resource.physicalId}`);
}

const asIs = [
  ...['architecture', 'container_format', 'disk_format', 'id', 'kernel_id', 'min_disk', 'min_ram'],
  ...['os_distro', 'os_version', 'owner', 'protected', 'ramdisk_id', 'tags', 'visibility'],
];

function bodyOf(resource: Resource, properties: ValueMap): Record<string, Value> {
  const { name, is_public: isPublic, extra_properties: extra } = properties;
  return {
    ...Object.fromEntries(
      asIs.flatMap((one) => (properties[one] === undefined ? [] : [[one, properties[one]]])),
    ),
    name: name ?? resource.physicalName,
    ...(isPublic === undefined ? {} : { visibility: isPublic === true ? 'public' : 'private' }),
    ...(isMap(extra) ? extra : {}),
  };
}

async function create(resource: Resource): Promise<Progress> {
  const { physicalId, properties } = resource;
  if (physicalId === undefined) {
    const body = bodyOf(resource, properties);
    const created = await resource.request({ ...image, method: 'POST', path: '/v2/images', body });
    return waiting({ physicalId: textOf((created && at(created, 'id')) ?? '') });
  }
  if (at(resource.progress, 'asked') === undefined) {
    await resource.post(
      'image',
      `/v2/images/${physicalId}/import`,
      { method: { name: 'web-download', uri: at(properties, 'location') ?? '' } },
      'import',
    );
    return waiting({ progress: { asked: true } });
  }
  const shown = await imageOf(resource);
  const status = textOf((shown && at(shown, 'status')) ?? 'gone');
  if (status === 'active') return done();
  // A failed import leaves the status unchanged, and records its method.
  const failed = textOf((shown && at(shown, 'os_glance_failed_import')) ?? '');
  if (['gone', 'killed', 'deleted'].includes(status) || failed !== '')
    throw inError('The image could not be downloaded. Check its location');
  return waiting();
}

/** Sends the differences as a JSON Patch, as the image API requires. */
async function update(resource: Resource): Promise<Progress> {
  const [before, after] = [
    bodyOf(resource, resource.before),
    bodyOf(resource, resource.properties),
  ];
  const pointer = (name: string) => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;
  const changes = [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((name) => {
    const [old = null, value = null] = [before[name], after[name]];
    if (isEqual(old, value)) return [];
    if (after[name] === undefined) return [{ op: 'remove', path: pointer(name) }];
    return [{ op: before[name] === undefined ? 'add' : 'replace', path: pointer(name), value }];
  });
  if (changes.length > 0)
    await resource.request({
      ...image,
      method: 'PATCH',
      path: `/v2/images/${resource.physicalId}`,
      body: changes,
      contentType: patchType,
    });
  return done();
}

async function remove(resource: Resource): Promise<Progress> {
  const shown = await imageOf(resource);
  if (shown === undefined) return done();
  const endpoint = { ...image, path: `/v2/images/${resource.physicalId}` };
  // Protection does not apply to the remains of a failed creation.
  const isRemnant = resource.removal === 'discarded' || shown.status === 'queued';
  if (isRemnant && shown.protected === true)
    await resource.request({
      ...endpoint,
      method: 'PATCH',
      contentType: patchType,
      body: [{ op: 'replace', path: '/protected', value: false }],
    });
  await resource.request({ ...endpoint, method: 'DELETE' });
  return done();
}

const common: Schema = {
  architecture: text(inPlace),
  extra_properties: map(undefined, { ...inPlace, default: {} }),
  container_format: oneOf(['ami', 'ari', 'aki', 'bare', 'ova', 'ovf'], mandatory),
  disk_format: oneOf(
    ['ami', 'ari', 'aki', 'vhd', 'vhdx', 'vmdk', 'raw', 'qcow2', 'vdi', 'iso', 'ploop'],
    mandatory,
  ),
  id: text(),
  kernel_id: text(inPlace),
  location: text(mandatory),
  min_disk: integer({ default: 0, constraints: [{ range: { min: 0 } }] }),
  min_ram: integer({ default: 0, constraints: [{ range: { min: 0 } }] }),
  name: text(),
  os_distro: text(inPlace),
  owner: text(inPlace),
  protected: boolean({ ...inPlace, default: false }),
  ramdisk_id: text(inPlace),
  tags: list(text(), inPlace),
};

const imageType = (name: string, properties: Schema): ResourceType => ({
  name,
  properties: { ...common, ...properties },
  attributes: {},
  create,
  update,
  holds: { what: () => 'the image' },
  remove,
  check: async (resource) => {
    const status = textOf(at((await imageOf(resource)) ?? {}, 'status') ?? 'deleted');
    if (status === 'active') return done();
    throw status === 'deactivated'
      ? resourceNotReady('image', status)
      : resourceNotFoundFailure('image');
  },
  show: imageOf,
});

export const webImage = imageType('OS::Glance::WebImage', {
  os_version: text(inPlace),
  visibility: oneOf(['public', 'private', 'community', 'shared'], {
    ...inPlace,
    default: 'private',
  }),
});

export const glanceImage = imageType('OS::Glance::Image', {
  is_public: boolean({ ...inPlace, default: false }),
});
