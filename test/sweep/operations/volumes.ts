/** An entry for each method of the volume service. */
import type { BackupRecord, VolumeService } from '#block-gateway';
import { runToIdle } from '../../../block-gateway/testing/gateways.ts';
import type { CreateVolume } from '../../../block-gateway/volumes/service.ts';
import type { Subject } from '../fixture/kinds.ts';
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { idOf, requestOf, undoneSum, withVolume } from '../machine/memory-volumes.ts';
import { type Entry, type Operation, readsOnly } from './operation.ts';

interface Scene extends Subject {
  readonly cloud: MemoryCloud;
  readonly volumes: VolumeService;
  /** The ID of the subject's volume. */
  readonly id: string;
  readonly made: string;
}

type Step = (scene: Scene) => Promise<unknown>;
type VolumeOperation = Operation<MemoryCloud>;

function calling(changes: readonly string[], act: Step, prepare?: Step): VolumeOperation {
  const run = async (step: Step | undefined, cloud: MemoryCloud, at: Subject, made = '') =>
    await step?.({
      ...at,
      cloud,
      volumes: await cloud.machine.volumes(),
      id: idOf(at.volume),
      made,
    });
  return {
    on: 'volume',
    changes,
    isResumed: true,
    prepare: (cloud, at) => run(prepare, cloud, at),
    act: (cloud, at, made) => run(act, cloud, at, made),
  };
}

const source = ['volume source'];
const whole = ['volume source', 'snapshot', 'history'];
const fresh = ['volume new'];
const mark = ({ volume }: Scene) => idOf(volume, 'mark');
const attachment = idOf('attachment');

/** Takes the snapshot `mark`, and changes the volume. */
async function marked({ cloud, volume }: Scene): Promise<void> {
  await cloud.volumes.snapshot(volume, 'mark');
  await cloud.volumes.write(volume, cloud.contents.fresh);
}

async function* streamOf({ cloud }: Scene) {
  yield cloud.contents.large;
}

const create = (scene: Scene, request: Partial<CreateVolume>) =>
  scene.volumes.create({ ...requestOf(`${scene.kind}-new`), ...request });

async function replacement({ volumes, id }: Scene) {
  return {
    id: idOf(id, 'replacement'),
    snapshots: (await volumes.listSnapshots(id)).map((one) => one.id),
  };
}

async function replace(scene: Scene): Promise<void> {
  const { volume, cloud } = scene;
  const [sizeBytes, from] = [cloud.contents.volumeBytes, { stream: streamOf(scene) }];
  await create(scene, { ...requestOf(volume), sizeBytes, from, replace: await replacement(scene) });
}

const settling = (keep: 'new' | 'old') =>
  calling(
    keep === 'old' ? whole : [],
    ({ volumes, id }) => volumes.settleReplacement(id, idOf(id, 'replacement'), keep),
    replace,
  );

function backUp(scene: Scene, snapshot: string, parent?: BackupRecord) {
  const { volumes, id, volume, cloud } = scene;
  const request = { id: idOf(snapshot), volume: id, snapshot: idOf(volume, snapshot) };
  const store = cloud.machine.stores.backups;
  return volumes.backup({ ...request, store, prefix: snapshot, ...(parent && { parent }) });
}

/** Returns the record of a full backup, and leaves a later snapshot for an incremental one. */
async function backedUp(scene: Scene): Promise<string> {
  await marked(scene);
  await scene.cloud.volumes.snapshot(scene.volume, 'later');
  return JSON.stringify(await backUp(scene, 'mark'));
}

const restore = ({ volumes, kind, cloud }: Scene, record: BackupRecord) =>
  volumes.restore({ ...requestOf(`${kind}-new`), record, store: cloud.machine.stores.backups });

/** A failed revert must leave nothing that a restart does not release. */
function undoable(toOf: (scene: Scene) => Parameters<VolumeService['revert']>[1], prepare?: Step) {
  const undo = { prefix: 'undo-', name: 'undo', keepS: 86_400 };
  const revert: Step = (scene) => scene.volumes.revert(scene.id, toOf(scene), idOf('revert'), undo);
  return { ...calling(source, revert, prepare), isResumed: false, shows: undoneSum };
}

const attach: Step = ({ volumes, id }) => volumes.attach({ id: attachment, volume: id, note: 'a' });
const offer: Step = ({ volumes, id }) => volumes.offerAttachment(id, attachment);
const inMemory = { exempt: 'It changes only connections, which no store records.' };

/** The second round finds what the volumes that the first has opened have released. */
async function expire({ cloud: { machine } }: Scene): Promise<void> {
  const { expiry } = await machine.volumes();
  await runToIdle(expiry.work());
  await machine.parts.clock.sleep(60_000);
  await runToIdle(expiry.work());
}

const keepMark: Step = (scene) =>
  scene.volumes.snapshot(scene.id, { id: mark(scene), name: 'mark', keepS: 1 });

const endRetention: Step = ({ volumes, id }) => volumes.change(id, { retentionS: 0 });

export const volumeExpiry: Entry<MemoryCloud> = {
  variants: {
    taking: calling(['snapshot mark'], keepMark),
    snapshot: calling(['snapshot mark'], expire, async (scene) => {
      await keepMark(scene);
      await scene.cloud.volumes.write(scene.volume, scene.cloud.contents.fresh);
    }),
    history: { ...calling([], expire, endRetention), on: ['history'] },
    parent: {
      ...calling(source, async (scene) => {
        await withVolume(scene.cloud, scene.volume, (opened) => opened.zero(0, opened.sizeBytes));
        await scene.cloud.machine.parts.clock.sleep(30_000);
        await expire(scene);
      }),
      on: ['orphan'],
    },
    review: {
      ...calling([], async ({ cloud, kind }) =>
        runToIdle((await cloud.machine.volumes()).expiry.reviewWork(async () => [kind])),
      ),
      on: ['history', 'orphan'],
    },
  },
};

export const volumeTable: Readonly<Record<keyof VolumeService, Entry<MemoryCloud>>> = {
  create: {
    variants: {
      empty: { ...calling(fresh, (scene) => create(scene, { sizeBytes: 4096 })), on: ['parent'] },
      stream: {
        ...calling(fresh, (scene) =>
          create(scene, { sizeBytes: 2 ** 17, from: { stream: streamOf(scene) } }),
        ),
        on: ['parent'],
      },
      clone: calling(fresh, (scene) => create(scene, { from: { volume: scene.id } })),
      snapshot: calling(
        fresh,
        (scene) => create(scene, { from: { volume: scene.id, snapshot: mark(scene) } }),
        marked,
      ),
      instant: calling(fresh, (scene) =>
        create(scene, { from: { volume: scene.id, atMs: scene.atMs ?? 0 } }),
      ),
      object: {
        on: 'object',
        changes: fresh,
        isResumed: true,
        act: ({ volumes }, { kind, bucket }) =>
          volumes.create(`${kind}-new`, { from: { bucket, key: 'source' } }),
      },
      replacing: calling(whole, replace),
    },
  },
  settleReplacement: { variants: { new: settling('new'), old: settling('old') } },
  delete: calling(whole, ({ volumes, id }) => volumes.delete(id, { cascade: true })),
  extend: calling(source, ({ volumes, id }) => volumes.extend(id, 2 ** 17)),
  change: {
    variants: {
      limits: calling(source, ({ volumes, id }) => volumes.change(id, { qos: { iops: 1e6 } })),
      retention: calling([...source, 'history'], ({ volumes, id, atMs }) =>
        volumes.change(id, { retentionS: atMs === undefined ? 86_400 : 0 }),
      ),
    },
  },
  rekey: calling(source, ({ volumes, id }) => volumes.rekey(id, 'another')),
  snapshot: calling(['snapshot new'], ({ cloud, volume }) => cloud.volumes.snapshot(volume, 'new')),
  snapshotTogether: calling(
    ['snapshot'],
    ({ volumes, volume, kind }) =>
      volumes.snapshotTogether(
        new Map([volume, `${kind}-new`].map((name) => [idOf(name), idOf(name, '')])),
      ),
    (scene) => create(scene, { sizeBytes: 4096 }),
  ),
  deleteSnapshot: calling(
    ['snapshot mark'],
    (scene) => scene.volumes.deleteSnapshot(scene.id, mark(scene)),
    marked,
  ),
  revert: {
    variants: {
      snapshot: calling(
        source,
        (scene) => scene.volumes.revert(scene.id, { snapshot: mark(scene) }, idOf('revert')),
        marked,
      ),
      instant: calling(source, ({ volumes, id, atMs = 0 }) =>
        volumes.revert(id, { atMs }, idOf('revert')),
      ),
      'undoable snapshot': undoable((scene) => ({ snapshot: mark(scene) }), marked),
      'undoable instant': undoable(({ atMs = 0 }) => ({ atMs })),
    },
  },
  open: {
    variants: {
      write: calling(source, ({ cloud, volume }) =>
        cloud.volumes.write(volume, cloud.contents.fresh),
      ),
      // Leaves segments mostly dead, for the cleaner, and the content as it was.
      churn: {
        ...calling([], ({ cloud, volume }) =>
          withVolume(cloud, volume, async (opened) => {
            const bytes = await cloud.volumes.read(volume);
            for (const length of [65_536, 28_672]) await opened.write(0, bytes, 0, length);
            await opened.flush();
            await cloud.machine.parts.clock.sleep(60_000);
          }),
        ),
        on: ['clone'],
      },
      trim: calling(source, ({ cloud, volume }) =>
        withVolume(cloud, volume, async (opened) => {
          await opened.zero(0, opened.sizeBytes);
          await opened.flush();
        }),
      ),
    },
  },
  openReadOnly: calling([], async ({ volumes, id }) => (await volumes.openReadOnly(id)).release()),
  usage: calling([], ({ volumes, id }) => volumes.usage(id)),
  attach: calling(source, attach),
  detach: calling(
    source,
    ({ volumes, id }) => volumes.detach(id, attachment, { force: true }),
    attach,
  ),
  offerAttachment: calling([], offer, attach),
  settleAttachment: calling(
    [],
    ({ volumes, id }) => volumes.settleAttachment(id, attachment, 'next'),
    (scene) => attach(scene).then(() => offer(scene)),
  ),
  // The restore shows whether the backup is whole.
  backup: calling(
    fresh,
    async (scene) => restore(scene, await backUp(scene, 'later', JSON.parse(scene.made))),
    backedUp,
  ),
  restore: calling(fresh, (scene) => restore(scene, JSON.parse(scene.made)), backedUp),
  close: { exempt: 'It closes each volume as when that is idle, which every run waits for.' },
  reconnect: inMemory,
  connected: readsOnly,
  writers: readsOnly,
  holding: readsOnly,
  take: { exempt: 'One compare-and-set decides it, and the holders simulation interrupts it.' },
  giveBack: { exempt: 'It only removes a holder, in one compare-and-set.' },
  releaseWriters: { exempt: 'It only removes records, each in one compare-and-set.' },
  get: readsOnly,
  find: readsOnly,
  list: readsOnly,
  findSnapshot: readsOnly,
  listSnapshots: readsOnly,
  credentials: readsOnly,
  listAttachments: readsOnly,
};
