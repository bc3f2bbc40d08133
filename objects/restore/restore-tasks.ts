/** The running and recently ended restores, at most one for each container. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure } from '#common';
import type { Container } from '../containers/container-service.ts';
import { isImporting } from '../import/import-service.ts';
import type { Records } from '../records.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { RestoreScope } from './plan-restore.ts';

const count = Type.Integer({ minimum: 0 });

/** See docs/formats/bucket-restore.md. */
const RestoreTask = Type.Object({
  version: Type.Literal(1),
  account: Type.String(),
  bucket: Type.String(),
  containerId: Type.String(),
  prefix: Type.String(),
  mode: Type.Enum(['revert', 'undelete']),
  atMs: Type.Number(),
  startedMs: Type.Number(),
  state: Type.Enum(['running', 'done', 'cancelled']),
  /** The last name that is finished. */
  after: Type.String(),
  /** The number of changes that the preview found. */
  expected: count,
  counts: Type.Object({
    ...{ undelete: count, revert: count, delete: count },
    ...{ superseded: count, failed: count },
  }),
  /** The first few. */
  failures: Type.Array(Type.Object({ name: Type.String(), reason: Type.String() })),
  /** Why the last step failed. It is repeated. */
  error: Type.String(),
  endedMs: Type.Optional(Type.Number()),
});
export type RestoreTask = Static<typeof RestoreTask>;

export const parseRestoreTask = (text: string): RestoreTask =>
  Value.Parse(RestoreTask, JSON.parse(text));

const partition = { kind: 'bucket-restore', owner: '' };
const keyOf = (name: string) => ({ ...partition, name });
const usesReserve = { frees: true };
const refused = (message: string) => new Failure('conflict', 'restore-refused', message);

/** Refuses a restore that could have no effect, or could not be undone. */
export function checkRestorable(container: Container, scope: RestoreScope, nowMs: number): void {
  const { name, createdUs } = container;
  const enable = `pileus bucket set ${name} --versioning on`;
  if (versioningOf(container) === 'off')
    throw refused(
      `Bucket ${name} has no old versions to restore. To keep them from now on, run: ${enable}`,
    );
  if (versioningOf(container) === 'suspended')
    throw refused(
      `Versioning of bucket ${name} is suspended, so a restore could not be undone. First run: ${enable}`,
    );
  if (isImporting(container))
    throw refused(`Bucket ${name} is being imported. Restore it when the import has ended`);
  if (scope.atMs > nowMs)
    throw refused(
      `The time ${new Date(scope.atMs).toISOString()} is in the future. Give an earlier one, with its time zone`,
    );
  if (scope.mode === 'revert' && scope.atMs < Math.floor(createdUs / 1000))
    throw refused(
      `Bucket ${name} was created at ${new Date(createdUs / 1000).toISOString()}, and has no state before that. Give a later time`,
    );
}

export class RestoreTasks {
  /** Called when this process starts a restore. */
  onStarted: (() => void) | undefined;
  private readonly records: Records;
  private readonly clock: Clock;

  constructor(records: Records, clock: Clock) {
    this.records = records;
    this.clock = clock;
  }

  async start(container: Container, scope: RestoreScope, expected: number): Promise<RestoreTask> {
    const { account, name: bucket, id: containerId } = container;
    const { prefix, mode, atMs } = scope;
    const startedMs = Math.floor(this.clock.latestUs() / 1000);
    checkRestorable(container, scope, startedMs);
    let task: RestoreTask = {
      ...{ version: 1, account, bucket, containerId, prefix, mode, atMs, startedMs, expected },
      state: 'running',
      after: '',
      counts: { undelete: 0, revert: 0, delete: 0, superseded: 0, failed: 0 },
      failures: [],
      error: '',
    };
    await this.change(containerId, (present) => {
      if (present?.state !== 'running') return task;
      if (present.prefix !== prefix || present.mode !== mode || present.atMs !== atMs)
        throw refused(
          `Another restore of bucket ${bucket} is running. Follow it with \`pileus bucket restore ${bucket}\`, or add --cancel`,
        );
      task = present;
      return present;
    });
    this.onStarted?.();
    return task;
  }

  async find({ id }: Container): Promise<RestoreTask | undefined> {
    const text = await this.records.find(keyOf(id));
    return text === undefined ? undefined : parseRestoreTask(text);
  }

  /** The page that is in progress is still finished. */
  async cancel({ id, name }: Container): Promise<void> {
    await this.change(id, (present) => {
      if (present?.state !== 'running') throw refused(`No restore of bucket ${name} is running`);
      return { ...present, state: 'cancelled', endedMs: Math.floor(this.clock.latestUs() / 1000) };
    });
  }

  async list(after: string, limit: number): Promise<RestoreTask[]> {
    const { entries } = await this.records.list(partition, { after, limit });
    return entries.map(({ text }) => parseRestoreTask(text));
  }

  /** Replaces or deletes a task, unless another process has advanced or replaced it. */
  async advance(task: RestoreTask, next: RestoreTask | undefined): Promise<void> {
    await this.change(task.containerId, (present) => {
      if (present?.startedMs !== task.startedMs || present.after !== task.after) return present;
      const isCancelled = present.state === 'cancelled' && next?.state === 'running';
      return isCancelled ? { ...present, counts: next.counts, failures: next.failures } : next;
    });
  }

  private change(id: string, next: (present?: RestoreTask) => RestoreTask | undefined) {
    const encoded = (text: string | undefined) => {
      const task = next(text === undefined ? undefined : parseRestoreTask(text));
      return task && JSON.stringify(task);
    };
    return this.records.update(keyOf(id), encoded, usesReserve);
  }
}
