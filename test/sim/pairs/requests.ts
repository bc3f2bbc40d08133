/** The requests that are paired, and what OpenStack answers to each while a resource is busy. */
import {
  attachPort,
  attachVolume,
  boot,
  collections,
  create,
  type Kind,
  type Spec,
  upload,
} from './scene.ts';

export interface PairRequest {
  readonly spec: Spec;
  readonly role?: 'admin';
  /** An administrator's request that precedes the pair. */
  readonly before?: Spec;
  readonly creates?: Kind;
  /** The transitional states that it causes: a task state, or a status such as `extending`. */
  readonly causes?: readonly State[];
  /** The status with which OpenStack answers it in such a state, without any effect. */
  readonly during?: Readonly<Partial<Record<State, number>>>;
}

/** Attaching and detaching cause no `task`, so nothing may be refused for waiting behind them. */
type State = 'task' | 'deletion' | 'volume' | 'attached' | 'snapshot' | 'port';

const server = `${collections.server}/$server`;
const volume = `${collections.volume}/$volume`;
const { image, port, floatingip } = collections;

const act = (path: string, name: string, argument: object | null = null): Spec => [
  'POST',
  `${path}/action`,
  { [name]: argument },
];
const patch = (id: string, name: string, value: unknown): Spec => [
  'PATCH',
  `${image}/${id}`,
  [{ op: 'replace', path: `/${name}`, value }],
];
const associate = (id: string, port_id: string): PairRequest => ({
  spec: ['PUT', `${floatingip}/${id}`, { floatingip: { port_id } }],
});

const task = (spec: Spec): PairRequest => ({ spec, causes: ['task'], during: { task: 409 } });
const onVolume = (spec: Spec): PairRequest => ({
  spec,
  causes: ['volume'],
  during: { volume: 400 },
});
const attaching = (to: string, id: string): PairRequest => ({
  ...onVolume(attachVolume(to, id)),
  during: { volume: 400, task: 409 },
});
const deletion = (spec: Spec, status: number): PairRequest => ({
  spec,
  causes: ['task', 'deletion', 'attached', 'port'],
  during: { deletion: status },
});
const lastVolume: PairRequest = {
  spec: create('volume', { size: 1 }),
  before: ['PUT', '/volume/v3/os-quota-sets/$project', { quota_set: { volumes: 1 } }],
  creates: 'volume',
};
const lastServer: PairRequest = {
  spec: boot(),
  before: ['PUT', '/compute/v2.1/os-quota-sets/$project', { quota_set: { instances: 1 } }],
  creates: 'server',
};

const deleteServer = deletion(['DELETE', server], 204);
const attach = attaching('$server', '$volume');
const dataDisk = { source_type: 'volume', destination_type: 'volume', uuid: '$volume' };

export const requests = {
  server: {
    attach,
    'attach another': { ...attaching('$server', '$spare'), causes: [], during: { task: 409 } },
    detach: {
      spec: ['DELETE', `${server}/os-volume_attachments/$attached`],
      causes: ['attached'],
      during: { task: 409 },
    },
    swap: {
      spec: [
        'PUT',
        `${server}/os-volume_attachments/$attached`,
        { volumeAttachment: { volumeId: '$volume' } },
      ],
      role: 'admin',
      causes: ['attached', 'volume'],
      during: { task: 409, volume: 400 },
    },
    'delete attached': {
      spec: ['DELETE', `${collections.volume}/$attached`],
      during: { attached: 400 },
    },
    stop: task(act(server, 'os-stop')),
    rebuild: task(act(server, 'rebuild', { imageRef: '$guest', name: 'rebuilt' })),
    resize: task(act(server, 'resize', { flavorRef: 'b' })),
    shelve: task(act(server, 'shelve')),
    lock: { spec: act(server, 'lock'), during: { deletion: 409 } },
    tag: { spec: ['PUT', `${server}/tags/one`] },
    'tag another': { spec: ['PUT', `${server}/tags/two`] },
    metadata: { spec: ['POST', `${server}/metadata`, { metadata: { one: '1' } }] },
    'other metadata': { spec: ['POST', `${server}/metadata`, { metadata: { two: '2' } }] },
    delete: deleteServer,
    'force delete': deletion(act(server, 'forceDelete'), 202),
  },
  volume: {
    attach,
    'attach to rival': attaching('$rival', '$volume'),
    boot: { ...onVolume(boot({ block_device_mapping_v2: [dataDisk] })), creates: 'server' },
    reserve: onVolume(act(volume, 'os-reserve')),
    export: onVolume(['POST', `${volume}/exports`, { export: {} }]),
    extend: onVolume(act(volume, 'os-extend', { new_size: 2 })),
    retype: onVolume(act(volume, 'os-retype', { new_type: 'fast' })),
    upload: onVolume(act(volume, 'os-volume_upload_image', { image_name: 'copy' })),
    snapshot: {
      spec: create('snapshot', { volume_id: '$volume' }),
      creates: 'snapshot',
      causes: ['snapshot'],
      during: { volume: 400 },
    },
    revert: {
      ...onVolume(act(volume, 'revert', { snapshot_id: '$snapshot' })),
      during: { volume: 409, snapshot: 409 },
    },
    'delete snapshot': {
      spec: ['DELETE', `${collections.snapshot}/$snapshot`],
      causes: ['snapshot'],
      during: { volume: 400, snapshot: 400 },
    },
    'read-only': {
      spec: act(volume, 'os-update_readonly_flag', { readonly: true }),
      during: { volume: 400 },
    },
    property: { spec: act(volume, 'os-set_image_metadata', { metadata: { one: '1' } }) },
    'other property': { spec: act(volume, 'os-set_image_metadata', { metadata: { two: '2' } }) },
    delete: { ...onVolume(['DELETE', volume]), during: { volume: 400, snapshot: 400 } },
  },
  port: {
    attach: { spec: attachPort('$server', '$port'), during: { task: 409 } },
    'attach to rival': { spec: attachPort('$rival', '$port') },
    'set device': { spec: ['PUT', `${port}/$port`, { port: { device_id: 'appliance' } }] },
    associate: associate('$address', '$port'),
    'associate another': associate('$otherAddress', '$port'),
    'delete address': { spec: ['DELETE', `${floatingip}/$address`] },
    delete: { spec: ['DELETE', `${port}/$port`] },
  },
  'attached port': {
    detach: {
      spec: ['DELETE', `${server}/os-interface/$plugged`],
      causes: ['port'],
      during: { task: 409 },
    },
    'attach to rival': { spec: attachPort('$rival', '$plugged'), during: { port: 409 } },
    'add group': {
      spec: act(server, 'addSecurityGroup', { name: '$web' }),
      before: ['GET', `${port}/$plugged`],
    },
    'add other group': {
      spec: act(server, 'addSecurityGroup', { name: '$mail' }),
      before: ['GET', `${port}/$plugged`],
    },
    'delete server': deleteServer,
  },
  'port of a new server': {
    boot: { spec: boot({ networks: [{ port: '$port' }] }), creates: 'server' },
    attach: { spec: attachPort('$server', '$port') },
  },
  'queued image': {
    upload: { spec: upload('$queued', 'a'), during: { deletion: 410 } },
    'upload other data': { spec: upload('$queued', 'b'), during: { deletion: 410 } },
    stage: { spec: upload('$queued', 'c', 'stage'), during: { deletion: 410 } },
    protect: { spec: patch('$queued', 'protected', true) },
    deactivate: { spec: ['POST', `${image}/$queued/actions/deactivate`] },
    delete: { spec: ['DELETE', `${image}/$queued`], causes: ['deletion'] },
  },
  image: {
    boot: { spec: boot({ imageRef: '$image' }), creates: 'server' },
    'create volume': { spec: create('volume', { size: 1, imageRef: '$image' }), creates: 'volume' },
    protect: { spec: patch('$image', 'protected', true) },
    deactivate: { spec: ['POST', `${image}/$image/actions/deactivate`] },
    delete: { spec: ['DELETE', `${image}/$image`] },
  },
  'volume quota': { create: lastVolume },
  'server quota': { create: lastServer },
  'unique name': {
    create: {
      spec: ['POST', '/volume/v3/types', { volume_type: { name: '$project' } }],
      role: 'admin',
    },
  },
} as const satisfies Record<string, Record<string, PairRequest>>;
