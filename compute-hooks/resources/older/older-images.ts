/** Nova's image proxy API (before 2.36). */
import { type Pairs, propertyRoutes, type Route } from '#core/api';
import { type ComputeCaller, compute, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { missing, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { callService } from '../../service-calls.ts';
import { linksOf } from '../servers/server-views.ts';
import { getProxied, type ProxyApi, proxyApiRoutes } from './proxy-api.ts';

interface Image {
  readonly id: string;
  readonly name: string | null;
  readonly status: string;
  readonly size: number | null;
  readonly min_disk: number;
  readonly min_ram: number;
  readonly created_at: string;
  readonly updated_at: string;
  readonly [property: string]: unknown;
}

const untilMetadata = { until: '2.38' } as const;
const policy = 'os_compute_api:images';

/** Glance's core attributes. All others are user properties. */
const own = new Set(
  `id name status size min_disk min_ram created_at updated_at visibility protected checksum owner disk_format container_format tags self file
   schema virtual_size os_hidden os_hash_algo os_hash_value locations direct_url stores`.split(
    /\s+/,
  ),
);

const statuses: Readonly<Record<string, readonly [status: string, progress: number]>> = {
  active: ['ACTIVE', 100],
  queued: ['SAVING', 0],
  saving: ['SAVING', 50],
  importing: ['SAVING', 50],
  killed: ['ERROR', 0],
  deleted: ['DELETED', 0],
};

const images: ProxyApi = {
  path: '/images',
  policy,
  names: ['image', 'images'],
  backend: { service: 'image', path: '/v2/images', names: [undefined, 'images'] },
  missing: 'Image not found.',
  hasDetail: true,
  deleted: 204,
  query: (request) => `?${glanceQuery(request.query)}`,
  views: (_core, request, rows, brief) => {
    const server = request.query.get('server')?.split('/').at(-1);
    return (rows as readonly Image[])
      .filter((image) => server === undefined || image.instance_uuid === server)
      .map((image) =>
        brief
          ? { id: image.id, name: image.name ?? '', links: imageLinks(request, image.id) }
          : view(request, image),
      );
  },
};

export function olderImageRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const one = async (request: Request) => (await getProxied(core, request, images)) as Image;
  return [...proxyApiRoutes(core, images), ...metadataRoutes(core, one)];
}

function metadataRoutes(
  core: ComputeCore,
  one: (request: Request) => Promise<Image>,
): Route<ComputeCaller>[] {
  const set = async (request: Request, image: Image, spec: Pairs) => {
    const before = propertiesOf(image);
    const changes = [
      ...Object.keys(before)
        .filter((name) => !Object.hasOwn(spec, name))
        .map((name) => ({ op: 'remove', path: `/${pointer(name)}` })),
      ...Object.entries(spec)
        .filter(([name, value]) => before[name] !== value)
        .map(([name, value]) => ({
          op: Object.hasOwn(before, name) ? 'replace' : 'add',
          path: `/${pointer(name)}`,
          value,
        })),
    ];
    if (changes.length === 0) return before;
    const body = Buffer.from(JSON.stringify(changes));
    const type = 'application/openstack-images-v2.1-json-patch';
    const changed = await callService(core, request, {
      service: 'image',
      method: 'PATCH',
      path: `/v2/images/${image.id}`,
      body,
      type,
    });
    return propertiesOf(changed as Image);
  };
  return propertyRoutes<Request, Route<ComputeCaller>>({
    route: (declaration) => compute({ ...declaration, versions: untilMetadata }),
    path: '/images/:id/metadata',
    member: 'metadata',
    single: 'meta',
    pairs: fields.metadata,
    policies: {
      list: policy,
      merge: policy,
      replace: policy,
      show: policy,
      set: policy,
      delete: policy,
    },
    statuses: { delete: 204 },
    read: async (request) => propertiesOf(await one(request)),
    change: async (request, after) => {
      const image = await one(request);
      return set(request, image, after(propertiesOf(image)));
    },
    missing: () => missing('Metadata item was not found'),
    mismatched: () => refused('Request body and URI mismatch'),
  });
}

/** RFC 6901. */
const pointer = (name: string) => name.replaceAll('~', '~0').replaceAll('/', '~1');

function glanceQuery(requested: URLSearchParams): URLSearchParams {
  const query = new URLSearchParams();
  const copy = (name: string, as: string, change = (value: string) => value) => {
    const value = requested.get(name);
    if (value !== null) query.set(as, change(value));
  };
  copy('limit', 'limit');
  copy('marker', 'marker');
  copy('name', 'name');
  copy('minDisk', 'min_disk');
  copy('minRam', 'min_ram');
  copy('changes-since', 'updated_at', (value) => `gte:${value}`);
  copy('type', 'image_type');
  copy('status', 'status', (value) => (value === 'SAVING' ? 'saving' : value.toLowerCase()));
  return query;
}

function imageLinks(request: Request, id: string) {
  const href = `${request.baseUrl.replace(/\/compute$/, '/image')}/images/${id}`;
  const type = 'application/vnd.openstack.image';
  return [...linksOf(request, 'images', id), { rel: 'alternate', type, href }];
}

function propertiesOf(image: Image): Record<string, string> {
  return Object.fromEntries(
    Object.entries(image).flatMap(([name, value]) =>
      own.has(name) || value === null ? [] : [[name, String(value)]],
    ),
  );
}

function view(request: Request, image: Image) {
  const [status, progress] = statuses[image.status] ?? ['UNKNOWN', 0];
  const server = image.instance_uuid;
  return {
    id: image.id,
    name: image.name ?? '',
    minRam: image.min_ram,
    minDisk: image.min_disk,
    metadata: propertiesOf(image),
    created: image.created_at,
    updated: image.updated_at,
    status,
    progress,
    links: imageLinks(request, image.id),
    'OS-EXT-IMG-SIZE:size': image.size ?? 0,
    ...(typeof server === 'string'
      ? { server: { id: server, links: linksOf(request, 'servers', server) } }
      : {}),
  };
}
