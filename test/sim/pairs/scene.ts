/** Fresh resources in a project of their own, and their state in terms that compare across runs. */
import type { ServiceResponse } from '../../../core/api/testing/service-cloud.ts';
import type { PairCloud } from './cloud.ts';

/** A method, a path and a body. `$name` stands for the ID of a fixture or a shared resource. */
export type Spec = readonly [method: string, path: string, body?: object | string];

export type Kind = keyof typeof collections;

export const collections = {
  server: '/compute/v2.1/servers',
  volume: '/volume/v3/volumes',
  snapshot: '/volume/v3/snapshots',
  port: '/network/v2.0/ports',
  floatingip: '/network/v2.0/floatingips',
  security_group: '/network/v2.0/security-groups',
  image: '/image/v2/images',
} as const;

export const create = (kind: Kind, fields: object): Spec => [
  'POST',
  collections[kind],
  kind === 'image' ? fields : { [kind]: fields },
];

export const boot = (fields: object = {}) =>
  create('server', {
    name: 'web',
    imageRef: '$guest',
    flavorRef: 'a',
    networks: 'none',
    ...fields,
  });
export const attachVolume = (server: string, volumeId: string): Spec => [
  'POST',
  `${collections.server}/${server}/os-volume_attachments`,
  { volumeAttachment: { volumeId } },
];
export const attachPort = (server: string, port_id: string): Spec => [
  'POST',
  `${collections.server}/${server}/os-interface`,
  { interfaceAttachment: { port_id } },
];
export const upload = (image: string, fill: string, to = 'file'): Spec => [
  'PUT',
  `${collections.image}/${image}/${to}`,
  fill.repeat(4096),
];

const rawImage = { name: 'disk', disk_format: 'raw', container_format: 'bare' };
const newVolume = create('volume', { size: 1 });
const newPort = create('port', { network_id: '$network' });
const newAddress = create('floatingip', { floating_network_id: '$public' });

/** The first request creates the fixture, and the others prepare it. */
const fixtures: Readonly<Record<string, readonly [Kind, Spec, ...Spec[]]>> = {
  server: ['server', boot()],
  rival: ['server', boot()],
  volume: ['volume', newVolume],
  spare: ['volume', newVolume],
  attached: ['volume', newVolume, attachVolume('$server', '$attached')],
  snapshot: ['snapshot', create('snapshot', { volume_id: '$volume' })],
  port: ['port', newPort],
  plugged: ['port', newPort, attachPort('$server', '$plugged')],
  address: ['floatingip', newAddress],
  otherAddress: ['floatingip', newAddress],
  web: ['security_group', create('security_group', { name: 'web' })],
  mail: ['security_group', create('security_group', { name: 'mail' })],
  queued: ['image', create('image', rawImage)],
  image: ['image', create('image', rawImage), upload('$image', 'i')],
};

const admin = 'root/admin,member,reader/root';
let projects = 0;

export class Scene {
  private readonly cloud: PairCloud;
  private readonly ids: Map<string, string>;
  private readonly kinds = new Map<string, Kind>();
  private readonly project = String(++projects).padStart(32, '0');

  constructor(cloud: PairCloud, shared: ReadonlyMap<string, string> = new Map()) {
    this.cloud = cloud;
    this.ids = new Map([...shared, ['project', this.project]]);
  }

  /** Creates what all projects use, and returns the IDs by name. */
  static async share(cloud: PairCloud): Promise<ReadonlyMap<string, string>> {
    const scene = new Scene(cloud);
    const post = async (path: string, member: string, fields: object) => {
      const { body } = await scene.require(['POST', path, { [member]: fields }], admin);
      scene.ids.set(member, body[member].id);
    };
    const external = await scene.require(['GET', '/network/v2.0/networks?name=public'], admin);
    scene.ids.set('public', external.body.networks[0].id);
    await post('/network/v2.0/networks', 'network', { name: 'shared', shared: true });
    const subnet = { network_id: '$network', cidr: '10.0.0.0/16', ip_version: 4 };
    await post('/network/v2.0/subnets', 'subnet', subnet);
    const router = { external_gateway_info: { network_id: '$public' } };
    await post('/network/v2.0/routers', 'router', router);
    const link = '/network/v2.0/routers/$router/add_router_interface';
    await scene.require(['PUT', link, { subnet_id: '$subnet' }], admin);
    await post('/volume/v3/types', 'volume_type', { name: 'fast' });
    for (const id of ['a', 'b'])
      await post('/compute/v2.1/flavors', 'flavor', { id, name: id, ram: 64, vcpus: 1, disk: 1 });
    const guest = await scene.require(
      create('image', { ...rawImage, visibility: 'public' }),
      admin,
    );
    await scene.require(upload(guest.body.id, 'g'), admin);
    const names = ['public', 'network'].map((name) => [name, scene.ids.get(name) ?? ''] as const);
    return new Map([...names, ['guest', guest.body.id]]);
  }

  /** Creates the fixtures that these requests name. */
  async prepare(specs: readonly Spec[]): Promise<void> {
    for (const [, name = ''] of JSON.stringify(specs).matchAll(/\$(\w+)/g)) {
      const fixture = fixtures[name];
      if (fixture === undefined || this.ids.has(name)) continue;
      const [kind, creation, ...steps] = fixture;
      await this.prepare([creation]);
      this.remember(name, kind, await this.require(creation));
      await this.prepare(steps);
      for (const step of steps) await this.require(step);
    }
  }

  /** Includes the resource of a successful creation in the state. */
  remember(name: string, kind: Kind, { body }: ServiceResponse): void {
    this.ids.set(name, (body[kind] ?? body).id);
    this.kinds.set(name, kind);
  }

  /** Sends a request that must succeed, and waits for its work. */
  async require(spec: Spec, who?: string): Promise<ServiceResponse> {
    const answer = await this.send(spec, who);
    if (answer.status >= 400) throw new Error(`${spec[1]}: ${answer.status} ${answer.text}`);
    await this.cloud.settled();
    return answer;
  }

  /** `who` is a role in the scene's project, or a token. */
  send([method, path, body]: Spec, who = 'member'): Promise<ServiceResponse> {
    const resolve = (text: string) =>
      text.replace(/\$(\w+)/g, (word, name) => this.ids.get(name) ?? word);
    const token = who.includes('/') ? who : `${this.project}/${who},member,reader/user`;
    const headers = {
      'OpenStack-API-Version': 'compute 2.90,volume 3.70',
      ...(typeof body === 'string' && { 'Content-Type': 'application/octet-stream' }),
      ...(method === 'PATCH' && { 'Content-Type': 'application/openstack-images-v2.1-json-patch' }),
    };
    const sent = typeof body === 'object' ? JSON.parse(resolve(JSON.stringify(body))) : body;
    return this.cloud.call(token, method, resolve(path), sent, headers);
  }

  /** What the APIs, the hypervisor and the block gateway say about every resource. */
  async state(): Promise<Record<string, unknown>> {
    const views: Record<string, unknown> = {};
    for (const [name, kind] of this.kinds) {
      const id = this.ids.get(name) ?? '';
      const { status, body } = await this.send(['GET', `${collections[kind]}/${id}`]);
      views[name] = status === 200 ? await this.view(kind, id, body[kind] ?? body) : status;
    }
    // Work that failed after its request was accepted.
    views.messages = (await this.send(['GET', '/volume/v3/messages'])).body.messages.length;
    const names = new Map([...this.ids].map(([name, id]) => [id, name]));
    const text = JSON.stringify(views).replace(uuids, (id) => names.get(id) ?? 'unnamed');
    return JSON.parse(text, (_key, value) => (Array.isArray(value) ? sorted(value) : value));
  }

  private async view(kind: Kind, id: string, body: ServiceResponse['body']): Promise<object> {
    const shown = Object.fromEntries(fields[kind].map((name) => [name, body[name]]));
    if (kind === 'volume') {
      const stored = this.cloud.engine.volumes.get(id);
      return {
        ...shown,
        attachments: body.attachments.map((one: Attachment) => [one.server_id, one.device].join()),
        storedBytes: stored?.sizeBytes,
        modes: [...(stored?.attachments.values() ?? [])].map(({ mode }) => mode),
        snapshotBytes: [...(stored?.snapshots.values() ?? [])],
      };
    }
    if (kind !== 'server') return shown;
    const list = async (path: string) =>
      (await this.send(['GET', `${collections.server}/${id}/${path}`])).body;
    const { volumeAttachments } = await list('os-volume_attachments');
    const { interfaceAttachments } = await list('os-interface');
    const guest = this.cloud.hypervisor.guests.get(id);
    return {
      ...shown,
      flavor: body.flavor.original_name,
      volumes: volumeAttachments.map(({ volumeId, device }: Attachment) => ({ volumeId, device })),
      ports: interfaceAttachments.map(({ port_id }: Attachment) => port_id),
      guest: guest && { power: guest.power, disks: guest.spec.disks.map(({ serial }) => serial) },
    };
  }
}

type Attachment = Readonly<Record<string, string>>;

const uuids = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

const sorted = (values: readonly unknown[]) =>
  values.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));

const fields: Readonly<Record<Kind, readonly string[]>> = {
  server: ['status', 'OS-EXT-STS:task_state', 'name', 'locked', 'tags', 'metadata'],
  volume: ['status', 'size', 'volume_type', 'metadata', 'volume_image_metadata'],
  snapshot: ['status', 'size'],
  port: ['device_id', 'security_groups'],
  floatingip: ['port_id'],
  security_group: ['name'],
  image: ['status', 'protected', 'checksum', 'disk_format', 'tags'],
};
