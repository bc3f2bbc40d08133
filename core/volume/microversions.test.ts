/** Each feature appears exactly at the microversion that Cinder's version history gives. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ServiceResponse, startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';
import { versionMax } from './versions.ts';

let cloud: VolumeCloud;
/** The ID of one resource of each kind. */
const ids: Record<string, string> = {};

async function made(kind: string, path: string, body: object): Promise<void> {
  const answer = await cloud.call('admin', 'POST', path, { [kind]: body }, versionMax);
  if (answer.status >= 300) throw new Error(`${path}: ${JSON.stringify(answer.body)}`);
  await cloud.settled();
  ids[kind] = answer.body[kind].id;
}

beforeAll(async () => {
  cloud = await startVolumeCloud();
  await made('volume_type', '/types', { name: 'sealed' });
  await cloud.call('admin', 'POST', `/types/${ids.volume_type}/encryption`, {
    encryption: { provider: 'luks' },
  });
  await made('volume', '/volumes', { size: 1, name: 'sealed', volume_type: 'sealed' });
  ids.sealed = ids.volume ?? '';
  await made('group_type', '/group_types', { name: 'pair' });
  const types = { group_type: ids.group_type, volume_types: ['__DEFAULT__'] };
  await made('group', '/groups', { name: 'g', ...types });
  await made('volume', '/volumes', { size: 1, name: 'one' });
  await made('attachment', '/attachments', { volume_uuid: ids.volume, connector: { host: 'h' } });
  const attached = `/attachments/${ids.attachment}/action`;
  await cloud.call('admin', 'POST', attached, { 'os-complete': null }, versionMax);
  ids.used = ids.volume ?? '';
  await made('volume', '/volumes', { size: 1, name: 'two' });
  await made('snapshot', '/snapshots', { volume_id: ids.volume, metadata: { a: '1' } });
  await made('backup', '/backups', { volume_id: ids.volume, name: 'b' });
});
afterAll(() => cloud.close());

type Seen = (
  call: (method: string, path: string, body?: object) => Promise<ServiceResponse>,
) => unknown;

/** Checks that the route exists. */
const there =
  (path: string): Seen =>
  async (call) =>
    (
      await call(
        'GET',
        path.replace(/:(\w+)/g, (_, kind) => ids[kind] ?? ''),
      )
    ).status === 200;

/** Checks that the response has the field. */
const shows =
  (kind: string, field: string, id = kind): Seen =>
  async (call) =>
    field in (await call('GET', `/${kind}s/${ids[id]}`)).body[kind];

/** Checks that a filter without matches returns an empty list. */
const filters =
  (kind: string, query: string): Seen =>
  async (call) =>
    (await call('GET', `/${kind}s?${query}`)).body[`${kind}s`].length === 0;

const accepted =
  (path: string, body: () => object): Seen =>
  async (call) => {
    const { status } = await call(
      'POST',
      path.replace(/:(\w+)/, (_, kind) => ids[kind] ?? ''),
      {
        ...body(),
      },
    );
    await cloud.settled();
    return status < 300;
  };

const history: readonly (readonly [minor: number, what: string, seen: Seen])[] = [
  [3, 'messages', there('/messages')],
  [4, 'volumes by glance_metadata', filters('volume', "glance_metadata={'x':'y'}")],
  [7, 'clusters', there('/clusters')],
  [8, 'manageable volumes', there('/manageable_volumes?host=here')],
  [8, 'manageable snapshots', there('/manageable_snapshots?host=here')],
  [
    9,
    'changing backups',
    async (call) =>
      (await call('PUT', `/backups/${ids.backup}`, { backup: { name: 'c' } })).status === 200,
  ],
  [10, 'volumes by group', filters('volume', 'group_id=x')],
  [11, 'group types', there('/group_types')],
  [12, 'the summary of volumes', there('/volumes/summary')],
  [13, 'groups', there('/groups')],
  [13, 'a volume’s group', shows('volume', 'group_id')],
  [14, 'group snapshots', there('/group_snapshots')],
  [14, 'a snapshot’s group snapshot', shows('snapshot', 'group_snapshot_id')],
  [
    15,
    'the ETag of metadata',
    async (call) => (await call('GET', `/volumes/${ids.volume}/metadata`)).headers.has('etag'),
  ],
  [18, 'a backup’s project', shows('backup', 'os-backup-project-attr:project_id')],
  [21, 'provider_id', shows('volume', 'provider_id')],
  [22, 'snapshots by metadata', filters('snapshot', "metadata={'x':'y'}")],
  [
    25,
    'volumes of a group',
    async (call) =>
      'volumes' in (await call('GET', `/groups/${ids.group}?list_volume=True`)).body.group,
  ],
  [27, 'attachments', there('/attachments')],
  [33, 'resource filters', there('/resource_filters')],
  [34, 'filters by a part', filters('volume', 'name~=nothing')],
  [
    36,
    'metadata in the summary',
    async (call) => 'metadata' in (await call('GET', '/volumes/summary')).body['volume-summary'],
  ],
  [38, 'replication of groups', shows('group', 'replication_status')],
  [41, 'who made a snapshot', shows('snapshot', 'user_id')],
  [
    42,
    'growing while attached',
    accepted('/volumes/:used/action', () => ({ 'os-extend': { new_size: 2 } })),
  ],
  [43, 'metadata of backups', shows('backup', 'metadata')],
  [
    45,
    'counts of lists',
    async (call) => 'count' in (await call('GET', '/volumes?with_count=True')).body,
  ],
  [48, 'shared targets', shows('volume', 'shared_targets')],
  [
    49,
    'the state of back ends',
    async (call) =>
      'backend_state' in (await call('GET', '/os-services?binary=cinder-volume')).body.services[0],
  ],
  [55, 'transfers with snapshots', there('/volume-transfers')],
  [56, 'who made a backup', shows('backup', 'user_id')],
  [58, 'the project of a group', shows('group', 'project_id')],
  [60, 'volumes by time', filters('volume', 'created_at=lt:2000-01-01T00:00:00')],
  [61, 'cluster_name', shows('volume', 'cluster_name')],
  [62, 'default types', there('/default-types')],
  [63, 'the id of a volume’s type', shows('volume', 'volume_type_id')],
  [64, 'the key of an encrypted volume', shows('volume', 'encryption_key_id', 'sealed')],
  [65, 'consumes_quota', shows('snapshot', 'consumes_quota')],
  [
    66,
    'snapshots of attached volumes',
    accepted('/snapshots', () => ({ snapshot: { volume_id: ids.used } })),
  ],
  [
    69,
    'shared targets that nobody has to mind',
    async (call) =>
      (await call('GET', `/volumes/${ids.volume}`)).body.volume.shared_targets === null,
  ],
  [
    70,
    'transfers of encrypted volumes',
    accepted('/volume-transfers', () => ({ transfer: { volume_id: ids.sealed } })),
  ],
];

it.each(history)('3.%i adds %s', async (minor, _what, seen) => {
  const at = (version: number) =>
    seen((method, path, body) => cloud.call('admin', method, path, body, `3.${version}`));
  expect([await at(minor - 1), await at(minor)]).toEqual([false, true]);
});

it('rejects a microversion above the maximum, and reports the maximum', async () => {
  const { status, body } = await cloud.call('admin', 'GET', '', undefined, versionMax);
  expect([status, body.versions[0].version]).toEqual([200, versionMax]);
  const next = `3.${Number(versionMax.slice(2)) + 1}`;
  expect((await cloud.call('admin', 'GET', '/volumes', undefined, next)).status).toBe(406);
  expect(history.at(-1)?.[0]).toBe(Number(versionMax.slice(2)));
});

it('accepts the requests that Cinder’s schemas accept', async () => {
  const admin = async (method: string, path: string, body: object) => {
    const answer = await cloud.call('admin', method, path, body, versionMax);
    expect(answer.status, `${path}: ${JSON.stringify(answer.body)}`).toBeLessThan(300);
    return answer.body;
  };
  const metadata = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`k${at}`, 'v']));
  await made('volume', '/volumes', { size: '01', group_id: '', metadata });
  const action = `/volumes/${ids.volume}/action`;
  const signed = { metadata: { img_signature: 'x'.repeat(700) } };
  await admin('POST', action, { 'os-set_image_metadata': signed });
  expect(await admin('POST', action, { 'os-show_image_metadata': '' })).toEqual(signed);
  for (const name of ['os-reserve', 'os-unreserve', 'os-force_delete'])
    await admin('POST', action, { [name]: '' });
  await admin('PUT', `/backups/${ids.backup}`, { backup: {} });
  await made('qos_specs', '/qos-specs', { name: 'lenient', 'example.com/burst': true, note: null });
  await admin('PUT', `/qos-specs/${ids.qos_specs}/delete_keys`, { keys: [] });
  await made('volume_type', '/types', {
    name: 'lenient',
    extra_specs: { 'example.com/tier': '1' },
  });
  const { encryption } = await admin('POST', `/types/${ids.volume_type}/encryption`, {
    encryption: { provider: 'luks', key_size: 0, other: 1 },
  });
  expect(encryption).not.toHaveProperty('other');
});
