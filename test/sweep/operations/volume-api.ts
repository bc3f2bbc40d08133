/** An entry for each workflow of the volume API, and for the operator's calls that run them. */
import { admitted } from '../../../block-gateway/volumes/holder/holding.ts';
import { changeHolding, readHolding } from '../../../block-gateway/volumes/holder/holding-row.ts';
import type { CallName, CommandArguments } from '../../../core/control/calls/call-table.ts';
import type { Subject } from '../fixture/kinds.ts';
import { Refusal } from '../fixture/requests.ts';
import { jobs } from '../machine/jobs.ts';
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { idOf, sumOf, undoneSum } from '../machine/memory-volumes.ts';
import { type Collection, idByName, listOf } from '../machine/recorded-volumes.ts';
import type { VolumeApi } from '../machine/volume-api.ts';
import { type Entry, type Operation, readsOnly } from './operation.ts';

interface Scene extends Subject {
  readonly cloud: MemoryCloud;
  readonly api: VolumeApi;
  /** The ID of the subject's volume. */
  readonly id: string;
  /** What `prepare` returned. */
  readonly made: string;
}

type Step = (scene: Scene) => Promise<unknown>;

/** The engine's calls are swept on every kind by `volumes.ts`, so most of these need one kind. */
function recorded(changes: string[], act: Step, prepare?: Step): Operation<MemoryCloud> {
  const run = async (step: Step | undefined, cloud: MemoryCloud, at: Subject, made = '') =>
    await step?.({ ...at, cloud, made, api: await cloud.volumeApi(at.kind), id: idOf(at.volume) });
  return {
    on: ['parent'],
    changes,
    job: 'volumeOperations',
    isLayered: true,
    prepare: async (cloud, at) => {
      await (await cloud.volumeApi(at.kind)).records.adoptAll(new AbortController().signal);
      return await run(prepare, cloud, at);
    },
    act: (cloud, at, made) => run(act, cloud, at, made),
  };
}

const source = ['volume source'];
const whole = ['volume source', 'snapshot', 'history'];
const fresh = ['volume new'];
const backups = ['volume backup', 'volume source'];

const calling =
  <Name extends CallName>(name: Name, args: CommandArguments<Name>): Step =>
  ({ cloud, volume, kind }) => {
    const own = /create|clone/.test(name) && { name: `${kind}-new` };
    return cloud.operator(name, { volume, ...args, ...own });
  };

const exporting = calling('volume-export', {});
/** The record of a client that has crashed. */
const leavingWriter: Step = ({ cloud, id }) => {
  const origin = { attachment: '', host: '', gateway: '' };
  const writer = { ...origin, kind: 'export', sinceUs: 1, isShared: false } as const;
  return changeHolding(cloud.machine.stores.tables, id, (now) => admitted(now, writer, []));
};
/** Snapshots may have equal names, so a client that lost the answer looks before it repeats. */
const snapshotting: Step = async (scene) => {
  if ((await idByName(scene.api, 'snapshots', 'new')) === 'none')
    await calling('volume-snapshot', { name: 'new' })(scene);
};
const old = { snapshot: 'old' };
const deleting = recorded(whole, calling('volume-delete', { cascade: true, now: true }));
const hourly = calling('volume-set', { snapshots: 'hourly=1' });

/** It shows the content of the scheduled snapshots. */
const scheduling = (act: Step, prepare?: Step): Operation<MemoryCloud> => ({
  ...recorded([], act, prepare),
  job: 'snapshotSchedules',
  shows: async (cloud, { kind, volume }) => {
    const all = await (await cloud.volumeApi(kind)).records.snapshots(idOf(volume), false);
    const sums: number[] = [];
    for (const { id } of all.filter(({ scheduled }) => scheduled))
      sums.push(await sumOf(cloud, volume, id));
    return sums;
  },
});

async function scheduledAndChanged(scene: Scene): Promise<void> {
  await hourly(scene);
  await jobs.snapshotSchedules(scene.cloud);
  await scene.cloud.volumes.write(scene.volume, scene.cloud.contents.fresh);
}

export const volumeCallTable: Readonly<Partial<Record<CallName, Entry<MemoryCloud>>>> = {
  'volume-clear-export-list': readsOnly,
  'volume-create': recorded(fresh, calling('volume-create', { size: 4096 })),
  'volume-clone': recorded(fresh, calling('volume-clone', old)),
  'volume-delete': {
    variants: {
      any: { ...deleting, on: 'volume' },
      counted: { ...deleting, job: 'keptData' },
    },
  },
  'volume-deleted-list': readsOnly,
  'volume-undelete': { exempt: "It is Cinder's action restore, which only changes rows." },
  'volume-snapshot': recorded(['snapshot new', ...source], snapshotting),
  'volume-snapshot-delete': recorded(
    ['snapshot old', ...source],
    calling('volume-snapshot-delete', old),
  ),
  'volume-revert': { ...recorded(source, calling('volume-revert', old)), shows: undoneSum },
  'volume-extend': recorded(source, calling('volume-extend', { size: 2 ** 31 })),
  'volume-set': {
    variants: {
      limits: recorded(source, calling('volume-set', { iops: 1e6, retentionS: 60 })),
      schedule: scheduling(hourly),
      'next hour': scheduling(
        ({ cloud }) => cloud.machine.parts.clock.sleep(3_600_000),
        scheduledAndChanged,
      ),
    },
  },
  'volume-attach': recorded(source, calling('volume-attach', { id: 'host' })),
  'volume-export': {
    variants: {
      volume: recorded(source, exporting),
      snapshot: {
        ...recorded(source, calling('volume-export', old)),
        shows: async (cloud, { kind, volume }) => {
          const rows = await (await cloud.volumeApi(kind)).records.attachments(idOf(volume));
          const stored = await (await cloud.machine.volumes()).listAttachments(idOf(volume));
          return [rows, stored].map((all) => all.flatMap((one) => one.snapshot ?? []));
        },
      },
    },
  },
  'volume-release': {
    ...recorded([], calling('volume-release', {}), leavingWriter),
    shows: async (cloud, { volume }) =>
      (await readHolding(cloud.machine.stores.tables, idOf(volume))).holders,
  },
  'volume-detach': recorded(source, calling('volume-detach', { attachment: 'nbd' }), exporting),
};

/** Sends the request, and waits for its operation. It has failed if it left a message. */
async function send<Answer>({ api, cloud }: Scene, line: string, body?: unknown) {
  const failed = () => cloud.machine.stores.sql?.count("operation where state = 'failed'");
  const before = failed();
  const answer = await api.request<Answer>(line, body);
  await api.settled();
  if (failed() !== before) throw new Refusal({ method: '', path: line }, 409, Buffer.of());
  return answer;
}

const action = (scene: Scene, body: unknown) =>
  send(scene, `POST /volumes/${scene.id}/action`, body);

/** A client that lost the answer looks for the name before it repeats the request. */
async function create(scene: Scene, what: Collection, name: string, fields: object) {
  const present = await idByName(scene.api, what, name);
  if (present !== 'none') return present;
  const one = what.slice(0, -1);
  const body = { [one]: { name, ...fields } };
  return (await send<Record<string, { id: string }>>(scene, `POST /${what}`, body))[one]?.id ?? '';
}

const creating = (fieldsOf: (scene: Scene) => object, prepare?: Step) =>
  recorded(
    fresh,
    (scene) => create(scene, 'volumes', `${scene.kind}-new`, { size: 1, ...fieldsOf(scene) }),
    prepare,
  );

const backUp = (scene: Scene, name: string, incremental = false) =>
  create(scene, 'backups', `${scene.kind}-${name}-backup`, { volume_id: scene.id, incremental });

/** Returns the ID of a backup, after which the volume has changed. */
async function backedUp(scene: Scene): Promise<string> {
  const id = await backUp(scene, 'old');
  await scene.cloud.volumes.write(scene.volume, scene.cloud.contents.fresh);
  return id;
}

async function typeWith(scene: Scene, name: string, specs: object = {}): Promise<string> {
  const body = { volume_type: { name, extra_specs: specs } };
  return (await send<{ volume_type: { id: string } }>(scene, 'POST /types', body)).volume_type.id;
}

async function encryptedType(scene: Scene): Promise<void> {
  const encryption = { provider: 'luks', cipher: 'aes-xts-plain64', control_location: 'front-end' };
  await send(scene, `POST /types/${await typeWith(scene, 'encrypted')}/encryption`, { encryption });
}

/** A repeated retype is refused, since the volume has the type. */
const retype = (scene: Scene, type: string) =>
  action(scene, { 'os-retype': { new_type: type, migration_policy: 'on-demand' } });

async function withoutSnapshot(scene: Scene): Promise<void> {
  await scene.cloud.volumes.deleteSnapshot(scene.volume, 'old');
  await encryptedType(scene);
}

const encrypted: Step = (scene) => withoutSnapshot(scene).then(() => retype(scene, 'encrypted'));

async function offered(scene: Scene): Promise<string> {
  const { transfer } = await send<{ transfer: { id: string; auth_key: string } }>(
    scene,
    'POST /volume-transfers',
    { transfer: { volume_id: scene.id } },
  );
  return `${transfer.id} ${transfer.auth_key}`;
}

function acceptOffer(scene: Scene) {
  const [id, auth_key] = scene.made.split(' ');
  return send(scene, `POST /volume-transfers/${id}/accept`, { accept: { auth_key } });
}

async function grouped(scene: Scene): Promise<string> {
  const specs = { consistent_group_snapshot_enabled: '<is> True' };
  const body = { group_type: { name: 'together', group_specs: specs } };
  await send(scene, 'POST /group_types', body);
  const fields = { group_type: 'together', volume_types: ['__DEFAULT__'] };
  const id = await create(scene, 'groups', 'group', fields);
  const add_volumes = (await listOf(scene.api, 'volumes')).map((one) => one.id).join();
  await send(scene, `PUT /groups/${id}`, { group: { add_volumes } });
  return id;
}

const snapshotGroup = (scene: Scene, group_id: string) =>
  create(scene, 'group_snapshots', 'new', { group_id });
const ofCall = (name: string) => ({ exempt: `The operator's call ${name} runs it.` });
const image = ({ kind }: Scene) => idOf(`${kind}-clone`);

export const workflowTable: Readonly<Record<string, Entry<MemoryCloud>>> = {
  'volume.create': {
    variants: {
      encrypted: creating(() => ({ volume_type: 'encrypted' }), encryptedType),
      clone: creating(({ id }) => ({ source_volid: id }), encrypted),
      snapshot: creating(({ volume }) => ({ snapshot_id: idOf(volume, 'old') })),
      backup: creating(({ made }) => ({ backup_id: made }), backedUp),
    },
  },
  'volume.delete': ofCall('volume-delete'),
  'volume.discard': recorded(
    whole,
    (scene) => send(scene, `DELETE /volumes/${scene.id}`),
    encrypted,
  ),
  'volume.extend': ofCall('volume-extend'),
  'volume.revert': ofCall('volume-revert'),
  'snapshot.create': ofCall('volume-snapshot'),
  'snapshot.delete': ofCall('volume-snapshot-delete'),
  'volume.retype': recorded(
    source,
    (scene) => retype(scene, 'other'),
    (scene) => typeWith(scene, 'other', { 'pileus:retention': '60' }),
  ),
  'volume.migrate': recorded(source, (scene) => retype(scene, 'encrypted'), withoutSnapshot),
  'volume.convert': {
    exempt: 'Nothing starts it. It only finishes what an earlier release began.',
  },
  'volume.rekey': recorded([], (scene) => action(scene, { 'pileus:rotate-key': {} }), encrypted),
  // The machine's API has one project, which accepts its own offer.
  'volume.transfer': recorded(source, acceptOffer, offered),
  'volume.reimage': recorded(
    source,
    (scene) => action(scene, { 'os-reimage': { image_id: image(scene) } }),
    withoutSnapshot,
  ),
  'volume.upload': recorded(['volume image'], (scene) =>
    action(scene, { 'os-volume_upload_image': { image_name: 'image', disk_format: 'raw' } }),
  ),
  'backup.create': {
    variants: {
      full: recorded(backups, (scene) => backUp(scene, 'new')),
      incremental: recorded(backups, (scene) => backUp(scene, 'new', true), backedUp),
    },
  },
  'backup.delete': recorded(
    backups,
    (scene) => send(scene, `DELETE /backups/${scene.made}`),
    backedUp,
  ),
  'backup.restore': recorded(
    source,
    (scene) =>
      send(scene, `POST /backups/${scene.made}/restore`, { restore: { volume_id: scene.id } }),
    (scene) => withoutSnapshot(scene).then(() => backedUp(scene)),
  ),
  'group_snapshot.create': recorded(
    ['volume'],
    (scene) => snapshotGroup(scene, scene.made),
    grouped,
  ),
  'group_snapshot.delete': recorded(
    ['volume'],
    (scene) => send(scene, `DELETE /group_snapshots/${scene.made}`),
    async (scene) => snapshotGroup(scene, await grouped(scene)),
  ),
  'group.delete': recorded(
    ['volume', 'snapshot'],
    (scene) =>
      send(scene, `POST /groups/${scene.made}/action`, { delete: { 'delete-volumes': true } }),
    (scene) => withoutSnapshot(scene).then(() => grouped(scene)),
  ),
};
