/** A draft announces a running backup, and keeps the objects that it writes or inherits. */
import { type Clock, Failure } from '#common';
import { headFailure, parseObject } from '../../../engine/fields.ts';
import type { BackupStore } from '../backup-types.ts';
import { unlessFailing } from '../failures.ts';
import { readDecoded } from './backup-folder.ts';
import { decodeWrappedKey, type WrappedKey } from './backup-key.ts';
import { checkedName } from './data-object.ts';
import { checkedFields, encodeDocument } from './manifest.ts';

export interface Draft {
  /** Each attempt has its own draft. */
  readonly path: string;
  readonly run: string;
  /** The tables of the parent. */
  readonly tables: readonly string[];
  readonly key: WrappedKey;
}

const format = 'pileus-volume-backup-draft';
const renewalMs = 10 * 60_000;
const stallMsMax = 86_400_000;
/** A draft that was not renewed for this long may be deleted. */
export const draftLifeUs = 3 * stallMsMax * 1000;

export async function draftPaths(store: BackupStore, prefix: string): Promise<string[]> {
  const entries = await store.list(`${prefix}/`);
  return entries.flatMap(({ name }) => (/^draft-[\da-f]+$/.test(name) ? `${prefix}/${name}` : []));
}

export async function readDrafts(store: BackupStore, prefix: string) {
  const drafts: (Draft & { readonly renewedUs: number })[] = [];
  for (const path of await draftPaths(store, prefix)) {
    const draft = await unlessFailing(readDecoded(store, path, decodeDraft), 'backup-missing');
    if (draft !== undefined) drafts.push({ path, ...draft });
  }
  return drafts;
}

function decodeDraft(stored: Buffer) {
  const fields = checkedFields(parseObject(stored.toString()));
  const run = fields.text('run');
  if (fields.text('format') !== format || fields.whole('version') !== 2)
    throw headFailure('format');
  if (!/^[\da-f]{16}$/.test(run)) throw headFailure('run');
  const tables = fields.texts('tables').map(checkedName);
  return { run, tables, key: decodeWrappedKey(fields), renewedUs: fields.whole('renewedUs') };
}

export class OwnDraft {
  readonly run: string;
  private readonly store: BackupStore;
  private readonly clock: Clock;
  private readonly draft: Draft;
  private renewals = 0;
  private renewedMs = 0;

  constructor(store: BackupStore, clock: Clock, draft: Draft) {
    this.run = draft.run;
    this.store = store;
    this.clock = clock;
    this.draft = draft;
  }

  async write(): Promise<void> {
    const { path: _first, ...content } = this.draft;
    const renewedUs = Math.ceil(this.clock.latestUs());
    this.renewedMs = this.clock.monotonicMs();
    await this.store.put(this.path, [
      encodeDocument({ format, version: 2, ...content, renewedUs }),
    ]);
  }

  /**
   * A renewal goes to a second object. Writing the first object again could hide that it had been
   * deleted, and the backup's objects with it.
   */
  async renew(): Promise<void> {
    if (this.clock.monotonicMs() - this.renewedMs < renewalMs) return;
    await this.check();
    this.renewals++;
    await this.write();
  }

  async check(): Promise<void> {
    const isStalled = this.clock.monotonicMs() - this.renewedMs > stallMsMax;
    if (isStalled || !(await this.exists())) throw overtaken();
  }

  exists(): Promise<boolean> {
    return this.store.has(this.draft.path);
  }

  async delete(): Promise<void> {
    for (const path of new Set([this.draft.path, this.path])) await this.store.delete(path);
  }

  private get path(): string {
    return this.renewals === 0 ? this.draft.path : `${this.draft.path}0`;
  }
}

export function overtaken(): Failure {
  const message =
    'The backup was deleted or replaced by a newer one while it ran, or stalled for a day. Start it again';
  return new Failure('busy', 'backup-overtaken', message);
}
