/** The three ways to see and change a volume, behind one interface. */
import { fetch } from '#common/testing/http';
import { OpenStackSession } from '../../end-to-end/openstack-session.ts';
import type { TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

export const gib = 2 ** 30;

export interface VolumeView {
  readonly name: string;
  readonly sizeGib: number;
  readonly state: string;
  /** Names by ID. */
  readonly snapshots: Readonly<Record<string, string>>;
  /** The names of its exports, sorted. */
  readonly exports: readonly string[];
}

export interface VolumeInterface {
  readonly name: string;
  /** Its changes are complete when they return. */
  readonly isSynchronous: boolean;
  /** By ID. */
  view(): Promise<Record<string, VolumeView>>;
  create(name: string, sizeBytes: number): Promise<string>;
  clone(source: string, name: string): Promise<string>;
  rename(id: string, name: string): Promise<unknown>;
  extend(id: string, sizeBytes: number): Promise<unknown>;
  snapshot(id: string, name: string): Promise<string>;
  deleteSnapshot(id: string, snapshot: string): Promise<unknown>;
  export(id: string, name: string, readOnly: boolean): Promise<unknown>;
  detach(id: string, name: string): Promise<unknown>;
  delete(id: string): Promise<unknown>;
}

export async function openInterfaces(cloud: TestCloud): Promise<VolumeInterface[]> {
  const session = await OpenStackSession.open(cloud.info.endpoints.identity, cloud.info.admin);
  const machine = new LoopbackMember(cloud);
  const cinder: Send = (method, path, body) => session.call(method, `volumev3${path}`, body);
  const dashboard = await logInToDashboard(cloud, machine.url('dashboard'), session.projectId);
  return [
    commandLine(machine),
    overHttp('cinder', cinder, '?cascade=true'),
    overHttp('dashboard', dashboard, '?restorable=true&cascade=true'),
  ];
}

function commandLine(machine: LoopbackMember): VolumeInterface {
  return {
    name: 'pileus volume',
    isSynchronous: true,
    async view() {
      const all: Record<string, VolumeView> = {};
      for (const { id: volume, name, size, state } of await machine.call('volume-list')) {
        const snapshots = await machine.call('volume-snapshots', { volume });
        const attachments = await machine.call('volume-attachments', { volume });
        all[volume] = {
          name,
          sizeGib: Math.ceil(size / gib),
          state,
          snapshots: Object.fromEntries(snapshots.map((one) => [one.id, one.name])),
          exports: attachments.map((one) => one.id).sort(),
        };
      }
      return all;
    },
    create: async (name, size) => (await machine.call('volume-create', { name, size })).id,
    clone: async (volume, name) => (await machine.call('volume-clone', { volume, name })).id,
    rename: (volume, name) => machine.call('volume-set', { volume, name }),
    extend: (volume, size) => machine.call('volume-extend', { volume, size }),
    snapshot: async (volume, name) => (await machine.call('volume-snapshot', { volume, name })).id,
    deleteSnapshot: (volume, snapshot) =>
      machine.call('volume-snapshot-delete', { volume, snapshot }),
    export: (volume, id, readOnly) => machine.call('volume-export', { volume, id, readOnly }),
    detach: (volume, attachment) => machine.call('volume-detach', { volume, attachment }),
    delete: (volume) => machine.call('volume-delete', { volume, cascade: true }),
  };
}

type Send = OpenStackSession['call'];

/** Requests go through the dashboard's listener, with the headers that its pages send. */
async function logInToDashboard(cloud: TestCloud, url: string, project: string): Promise<Send> {
  const headers = {
    'content-type': 'application/json',
    'x-pileus-dashboard': 'active',
    'openstack-api-version': 'volume 3.59',
  };
  const { username, password } = cloud.info.admin;
  const body = JSON.stringify({ username, password });
  const login = await fetch(`${url}/session`, { method: 'POST', headers, body });
  if (!login.ok) throw new Error(`The login failed: ${login.status} ${await login.text()}`);
  const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? '';
  return async (method, path, input) => {
    const response = await fetch(`${url}/api/volume/v3/${project}${path}`, {
      method,
      headers: { ...headers, cookie },
      body: input === undefined ? null : JSON.stringify(input),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  };
}

interface ApiVolume {
  readonly id: string;
  readonly name: string;
  readonly size: number;
  readonly status: string;
  readonly attachments: readonly { readonly device: string }[];
}

type ApiSnapshot = Record<'id' | 'name' | 'volume_id' | 'status', string>;

function overHttp(title: string, send: Send, deletion: string): VolumeInterface {
  const create = async (volume: object) => (await send('POST', '/volumes', { volume })).volume.id;
  return {
    name: title,
    isSynchronous: false,
    async view() {
      const volumes: ApiVolume[] = (await send('GET', '/volumes/detail')).volumes;
      const snapshots: ApiSnapshot[] = (await send('GET', '/snapshots/detail')).snapshots;
      const snapshotsOf = (id: string) =>
        snapshots
          .filter((one) => one.volume_id === id)
          .map((one) => [one.id, one.status === 'available' ? one.name : one.status]);
      return Object.fromEntries(
        volumes.map(({ id, name, size: sizeGib, status: state, attachments }) => {
          const exports = attachments.map(({ device }) => device).sort();
          const own = Object.fromEntries(snapshotsOf(id));
          return [id, { name, sizeGib, state, snapshots: own, exports }];
        }),
      );
    },
    create: (name, bytes) => create({ name, size: Math.ceil(bytes / gib) }),
    clone: (source_volid, name) => create({ name, source_volid }),
    rename: (id, name) => send('PUT', `/volumes/${id}`, { volume: { name } }),
    extend: (id, bytes) =>
      send('POST', `/volumes/${id}/action`, { 'os-extend': { new_size: Math.ceil(bytes / gib) } }),
    snapshot: async (volume_id, name) =>
      (await send('POST', '/snapshots', { snapshot: { volume_id, name, force: true } })).snapshot
        .id,
    deleteSnapshot: (_id, snapshot) => send('DELETE', `/snapshots/${snapshot}`),
    export: (id, name, read_only) =>
      send('POST', `/volumes/${id}/exports`, { export: { name, read_only } }),
    detach: (id, name) => send('DELETE', `/volumes/${id}/exports/${name}`),
    delete: (id) => send('DELETE', `/volumes/${id}${deletion}`),
  };
}
