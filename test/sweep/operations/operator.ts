/** An entry for each of the operator's calls about buckets, keys, images and volumes. */

import { accountOf } from '#proxy/authenticator';
import type { CallName, CommandArguments } from '../../../core/control/calls/call-table.ts';
import type { Cloud } from '../fixture/cloud.ts';
import { kinds, type Subject } from '../fixture/kinds.ts';
import { s3, swift } from '../fixture/requests.ts';
import { type Entry, type Operation, ofRegions, readsOnly } from './operation.ts';

/** The calls with these prefixes need an entry. */
export const storageCall =
  /^(verify|(backup|bucket|access|refusal|quota|container|import|migration|key|master-key|policy|conflict|image|volume)-)/;

const linkKey = 'x-container-meta-temp-url-key';

const bucketOf = ({ bucket: container, project }: Subject) => ({ container, project });
const containerOf = (cloud: Cloud, { bucket: container, project }: Subject) => ({
  account: project === undefined ? cloud.account : accountOf(project),
  container,
});

/** A call that changes a bucket's settings. `shown` are the fields of `bucket-show` that tell. */
function setting<Name extends CallName>(
  name: Name,
  args: CommandArguments<Name>,
  ...shown: string[]
): Operation {
  return {
    on: 'bucket',
    changes: ['bucket'],
    act: (cloud, at) => cloud.operator(name, { ...bucketOf(at), ...args }),
    shows: async (cloud, at) => {
      const details = await cloud.operator('bucket-show', bucketOf(at));
      return shown.map((field) => Reflect.get(details, field));
    },
  };
}

const after = (first: Operation, second: Operation): Operation => ({
  ...second,
  prepare: async (cloud, at) =>
    await first.act(cloud, at, String(await first.prepare?.(cloud, at))),
});

/** Changes the source, and returns an instant before that. */
async function damage(cloud: Cloud, at: Subject, mode: 'revert' | 'undelete'): Promise<number> {
  await cloud.operator('bucket-set', { ...bucketOf(at), versioning: true });
  const atMs = await cloud.instant();
  if (mode === 'undelete') await s3(cloud, `DELETE ${at.source}`);
  else
    for (const path of [at.source, `/${at.bucket}/new`])
      await s3(cloud, `PUT ${path}`, { body: cloud.contents.fresh });
  return atMs;
}

const restoring = (mode: 'revert' | 'undelete'): Operation => ({
  on: 'object',
  changes: ['object source', 'object new'],
  job: 'restore',
  prepare: (cloud, at) => damage(cloud, at, mode),
  act: (cloud, at, atMs) =>
    cloud.operator('bucket-restore-start', { ...bucketOf(at), prefix: '', mode, atMs: +atMs }),
});

/** A moved reference still needs other objects, and a manifest takes its segments along. */
const selfContained = Object.entries(kinds).flatMap(([name, { has }]) =>
  has.includes('object') && !/^(slo|dlo|symlink)$/.test(name) ? name : [],
);

const inTask = (action: 'copy' | 'move' | 'delete'): Operation => ({
  on: action === 'copy' ? 'object' : selfContained,
  changes: [...(action === 'copy' ? [] : ['object source']), 'object new'],
  job: 'task',
  act: (cloud, at) =>
    cloud.operator('bucket-task-start', {
      ...{ ...bucketOf(at), action, selection: [{ key: 'source' }] },
      ...(action !== 'delete' && { target: { bucket: at.bucket, from: 'source', to: 'new' } }),
    }),
});

const resharding = (name: 'container-split' | 'container-merge', shards: number): Operation => ({
  on: 'bucket',
  changes: [],
  job: 'resharding',
  act: (cloud, at) => cloud.operator(name, { ...containerOf(cloud, at), shards }),
  shows: async (cloud, at) =>
    (await cloud.operator('container-show', containerOf(cloud, at))).shards,
});

const expiring = (args: CommandArguments<'bucket-set'>, shown: string): Operation => ({
  ...setting('bucket-set', args, shown),
  changes: ['object', 'bucket', 'upload'],
  job: 'lifecycle',
});

const ofImport = (name: 'import-change' | 'import-cancel', args: object): Operation => ({
  on: ['importing'],
  changes: [],
  // A view reads both objects, which stores them. A cancellation would hide the others.
  prepare: (cloud, { bucket }) =>
    Promise.all(['source', 'neighbour'].map((key) => s3(cloud, `GET /${bucket}/${key}`))),
  act: (cloud, at) => cloud.operator(name, { ...containerOf(cloud, at), ...args }),
  shows: async (cloud, at) => {
    const { state, bytesPerSecond } = await cloud.operator('import-show', containerOf(cloud, at));
    return [state, bytesPerSecond];
  },
});

const grant = setting('bucket-grant', { user: 'guest', readOnly: true }, 'grants');
const ofBackups = {
  exempt: 'It chooses a place and a backup for the calls that `volume-backups.ts` sweeps.',
};
const ofMigration = {
  exempt:
    "It needs a MinIO server, whose configuration it copies by the cloud's own API. The objects move by imports, which are swept.",
};

export const operatorTable: Readonly<Partial<Record<CallName, Entry>>> = {
  'bucket-create': {
    variants: {
      new: {
        on: ['plain'],
        changes: ['bucket new'],
        act: (cloud, { kind }) =>
          cloud.operator('bucket-create', { container: `${kind}-new`, quotaBytes: 1e9 }),
      },
      convert: {
        ...setting('bucket-create', { code: { k: 2, m: 1 } }, 'erasure_code'),
        job: 'conversion',
      },
    },
  },
  'bucket-conversion-cancel': after(setting('bucket-create', { code: { k: 2, m: 1 } }), {
    on: ['plain'],
    changes: [],
    act: (cloud, at) => cloud.operator('bucket-conversion-cancel', bucketOf(at)),
    shows: async (cloud, at) =>
      (await cloud.operator('bucket-show', bucketOf(at))).converted_objects,
  }),
  'bucket-delete': {
    variants: {
      full: { ...setting('bucket-delete', {}), changes: [], isRefused: true },
      empty: {
        on: ['plain'],
        changes: ['bucket new'],
        prepare: (cloud, { kind }) => s3(cloud, `PUT /${kind}-new`),
        act: (cloud, { kind }) => cloud.operator('bucket-delete', { container: `${kind}-new` }),
      },
    },
  },
  'bucket-quota': setting('bucket-quota', { quotaBytes: 1e9 }, 'quota'),
  'bucket-set': {
    variants: {
      versioning: setting('bucket-set', { versioning: true }, 'versioning'),
      options: setting('bucket-set', { encryption: true, website: true }, 'encryption', 'public'),
      disks: { ...setting('bucket-set', { disks: 'hdd' }, 'disks'), job: 'conversion' },
      expiry: expiring({ expireDays: 1 }, 'expire_days'),
      versions: expiring({ expireVersionsDays: 1 }, 'expire_versions_days'),
    },
  },
  'bucket-public': setting('bucket-public', { access: 'list' }, 'public'),
  'bucket-website': setting('bucket-website', { isOn: true }, 'public'),
  'bucket-links-end': {
    ...setting('bucket-links-end', {}),
    prepare: (cloud, { bucket }) =>
      swift(cloud, `POST /${bucket}`, { headers: { [linkKey]: 'secret' } }),
    shows: async (cloud, { bucket }) => (await swift(cloud, `HEAD /${bucket}`)).headers[linkKey],
  },
  'bucket-v2-links-allow': after(
    setting('bucket-links-end', {}),
    setting('bucket-v2-links-allow', {}, 'refuses_v2_links'),
  ),
  'bucket-grant': grant,
  'bucket-revoke': after(grant, setting('bucket-revoke', { user: 'guest' }, 'grants')),
  'bucket-restore-start': {
    variants: { revert: restoring('revert'), undelete: restoring('undelete') },
  },
  'bucket-restore-cancel': after(restoring('revert'), {
    on: ['versioned'],
    changes: [],
    act: (cloud, at) => cloud.operator('bucket-restore-cancel', bucketOf(at)),
    shows: async (cloud, at) => (await cloud.operator('bucket-restore-show', bucketOf(at)))?.state,
  }),
  'bucket-task-start': {
    variants: { copy: inTask('copy'), move: inTask('move'), delete: inTask('delete') },
  },
  'bucket-task-stop': { exempt: "It sets a flag in a task's row, and the job does the rest." },
  'bucket-task-delete': { exempt: 'It deletes the row of a task that has ended.' },
  'container-split': resharding('container-split', 2),
  'container-merge': after(resharding('container-split', 2), resharding('container-merge', 1)),
  'import-start': {
    on: ['plain'],
    changes: ['bucket new', 'object'],
    job: 'import',
    prepare: (cloud) => {
      const { tiny, large } = cloud.contents;
      return cloud.stockSource('origin-new', { tiny, large });
    },
    act: (cloud, { kind }, source) => {
      const target = { account: cloud.account, container: `${kind}-new` };
      return cloud.operator('import-start', { ...target, source, bucket: 'origin-new' });
    },
  },
  'import-change': ofImport('import-change', { bytesPerSecond: 1e9 }),
  'import-cancel': ofImport('import-cancel', {}),
  'key-rotate': {
    on: ['encrypted'],
    changes: [],
    act: (cloud) => cloud.operator('key-rotate', { key: 'default' }),
  },
  'key-create': { exempt: 'It adds the row that the first encrypted PutObject adds.' },
  'key-retire': { exempt: 'retire-versions.test.ts stops its job at every page.' },
  'master-key-propose': { exempt: 'It stores nothing.' },
  'master-key-replace': { exempt: 'It adds one file to the data folder, and changes no object.' },
  'image-create': {
    on: ['image'],
    changes: ['image new'],
    act: ({ images }, { kind, bucket }) => images.create(`${kind}-new`, { bucket, key: 'source' }),
  },
  'volume-adopt': { exempt: 'It records a volume in SQL, as the last step of volume-clone does.' },
  'quota-set': {
    exempt: "It stores numbers in SQL and in the account's row, as PostAccount does.",
  },
  'migration-start': ofMigration,
  'migration-finish': ofMigration,
  'migration-cancel': ofMigration,
  'policy-add': ofRegions,
  'policy-remove': ofRegions,
  'policy-apply': ofRegions,
  'conflict-restore': ofRegions,
  'volume-backup': ofBackups,
  'volume-backup-delete': ofBackups,
  'volume-backup-prune': ofBackups,
  'volume-restore': ofBackups,
  ...Object.fromEntries(
    [
      'verify bucket-find bucket-list bucket-show bucket-folder-list bucket-traffic',
      'bucket-public-show bucket-task-list',
      'bucket-restore-plan bucket-restore-show access-list access-show refusal-show',
      'quota-list quota-show container-show import-list import-show migration-status key-show',
      'master-key-show master-key-export',
      'policy-list policy-show conflict-list image-list',
      'volume-list volume-show volume-snapshots volume-attachments',
      'volume-backup-list volume-backup-verify',
    ]
      .flatMap((names) => names.split(' '))
      .map((name) => [name, readsOnly]),
  ),
};
