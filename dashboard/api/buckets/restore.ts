/** Restoring a versioned bucket on the server, and what its folders hold. */
import { call } from '../http.ts';

const pathOf = (bucket: string, rest: string) =>
  `/api/control/v1/buckets/${encodeURIComponent(bucket)}/${rest}`;

export const restoreActions = ['undelete', 'revert', 'delete'] as const;
type Action = (typeof restoreActions)[number];

export interface RestoreScope {
  readonly mode: 'revert' | 'undelete';
  readonly prefix: string;
  readonly at?: string;
}

export interface RestorePreview {
  readonly examined: number;
  readonly counts: Readonly<Record<Action, number>>;
  readonly examples: readonly { readonly key: string; readonly action: Action }[];
  /** Objects that are left alone, because their past is unknown or has expired. */
  readonly unrestorable?: { readonly count: number };
  readonly warnings: readonly string[];
  readonly next: string | null;
}

export interface Restore extends RestoreScope {
  readonly state: 'running' | 'done' | 'cancelled';
  readonly started_at: string;
  readonly expected: number;
  readonly counts: Readonly<Record<Action | 'superseded' | 'failed', number>>;
  readonly failures: readonly { readonly name: string; readonly reason: string }[];
  readonly error: string | null;
}

const examplesMax = 5;

/** Yields the sum so far after each page. */
export async function* previewRestore(bucket: string, scope: RestoreScope) {
  const counts = { undelete: 0, revert: 0, delete: 0 };
  const examples: RestorePreview['examples'][number][] = [];
  let [examined, count] = [0, 0];
  for (let after: string | null = ''; after !== null;) {
    const { preview }: { preview: RestorePreview } = await call(pathOf(bucket, 'restore/preview'), {
      method: 'POST',
      body: { ...scope, after },
      mayBeRefused: true,
    });
    for (const action of restoreActions) {
      const room = Math.max(0, examplesMax - counts[action]);
      examples.push(...preview.examples.filter((one) => one.action === action).slice(0, room));
      counts[action] += preview.counts[action];
    }
    examined += preview.examined;
    count += preview.unrestorable?.count ?? 0;
    after = preview.next;
    yield { ...preview, examined, counts: { ...counts }, examples, unrestorable: { count } };
  }
}

export const startRestore = (bucket: string, scope: RestoreScope, expected: number) =>
  call(pathOf(bucket, 'restore'), {
    method: 'POST',
    body: { ...scope, expected },
    mayBeRefused: true,
  });

export const restoreOf = async (bucket: string): Promise<Restore | null> =>
  (await call<{ restore: Restore | null }>(pathOf(bucket, 'restore'), { mayBeRefused: true }))
    .restore;

export const cancelRestore = (bucket: string): Promise<void> =>
  call(pathOf(bucket, 'restore'), { method: 'DELETE', mayBeRefused: true });

export interface FolderUsage {
  readonly folder: string;
  readonly objects: number;
  readonly bytes: number;
  readonly versions: number;
  readonly version_bytes: number;
  readonly upload_bytes?: number;
  readonly saved_bytes?: number;
}

interface FolderPage {
  readonly folders: readonly FolderUsage[];
  readonly next: { readonly key_marker: string; readonly version_marker: string } | null;
}

const foldersMax = 1_000;
const sizeOf = (one: FolderUsage) => one.bytes + one.version_bytes + (one.upload_bytes ?? 0);

/** Yields the largest folders so far after each page. */
export async function* measureFolders(bucket: string, prefix: string) {
  let kept = new Map<string, FolderUsage>();
  for (let markers: object | null = {}; markers !== null;) {
    const query = new URLSearchParams({ prefix, ...markers });
    const page: FolderPage = await call(pathOf(bucket, `folders?${query}`), { mayBeRefused: true });
    for (const one of page.folders) {
      const sum = (field: Exclude<keyof FolderUsage, 'folder'>) =>
        (one[field] ?? 0) + (kept.get(one.folder)?.[field] ?? 0);
      const [objects, bytes, versions] = [sum('objects'), sum('bytes'), sum('versions')];
      kept.set(one.folder, {
        ...one,
        objects,
        bytes,
        versions,
        version_bytes: sum('version_bytes'),
        upload_bytes: sum('upload_bytes'),
        saved_bytes: sum('saved_bytes'),
      });
    }
    markers = page.next;
    const largest = [...kept.values()]
      .sort((a, b) => sizeOf(b) - sizeOf(a))
      .filter(({ folder }, at) => at < foldersMax || page.next?.key_marker.startsWith(folder));
    kept = new Map(largest.map((one) => [one.folder, one]));
    yield { folders: largest, isComplete: markers === null };
  }
}
