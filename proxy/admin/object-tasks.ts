/** Starts, lists and stops tasks over many objects. Arguments and results are plain data. */
import { Failure } from '#common';
import { hasEnded, type ObjectService, type ObjectTask, type Selected } from '#objects';
import type { Requester } from '../access/control-requests.ts';
import { type Authenticator, accountOf } from '../authenticator.ts';
import { ownerId } from '../s3/access/owner-id.ts';
import { storedEtag } from '../s3/reply/manifest-etag.ts';
import { bareEtag } from '../s3/request/conditions.ts';
import { checkSelection, withoutOverlaps } from '../s3/tasks/selection.ts';
import type { BucketPath } from './bucket-admin.ts';

export interface TaskOrder {
  readonly action: ObjectTask['action'];
  readonly selection: readonly Selected[];
  /** A bucket of the same project. */
  readonly target?: { readonly bucket: string; readonly from: string; readonly to: string };
  readonly ageMs?: number;
  /** Absent for the operator. */
  readonly requester?: Requester;
}

export interface TaskStatus
  extends Pick<ObjectTask, 'id' | 'action' | 'bucket' | 'selected' | 'total' | 'done' | 'left'> {
  readonly project_id: string;
  /** Null for the operator. */
  readonly user_id: string | null;
  readonly state: ObjectTask['state'] | 'stopping';
  /** The first few of the selected keys. */
  readonly keys: readonly string[];
  readonly target: NonNullable<TaskOrder['target']> | null;
  readonly problems: ObjectTask['problems'];
  readonly error: NonNullable<ObjectTask['error']> | null;
  readonly started_at: string;
}

export function objectTaskAdmin(
  { tasks, containers }: ObjectService,
  authenticator: Pick<Authenticator, 'validateToken'>,
) {
  const identify = async ({ token }: Requester) => {
    const identity = await authenticator.validateToken(token);
    if (identity?.projectId !== undefined)
      return { ...identity, account: accountOf(identity.projectId) };
    const message = 'Tasks need a token with a project and without access rules';
    throw new Failure('denied', 'task-denied', message);
  };
  /** A task shows keys that others may not be allowed to list, so users see only their own. */
  const list = async (requester: Requester | undefined, account?: string) => {
    if (requester === undefined) return await tasks.list(account);
    const user = await identify(requester);
    return (await tasks.list(user.account)).filter((one) => one.requester?.userId === user.userId);
  };
  const get = async (requester: Requester | undefined, id: string) => {
    const task = (await list(requester)).find((one) => one.id === id);
    if (task !== undefined) return task;
    throw new Failure('missing', 'task-missing', `There is no task ${id}. List the tasks`);
  };
  return {
    list: async (requester: Requester | undefined, account?: string) =>
      (await list(requester, account)).map(statusOf),
    start: async ({ account, container: bucket }: BucketPath, order: TaskOrder) => {
      const { action, target, requester, ageMs } = order;
      if ((action === 'copy' || action === 'move') !== (target !== undefined))
        throw new Failure('invalid', 'target-invalid', 'Only a copy or a move needs a target');
      const idOf = async (name: string) => (await containers.open(account, name)).id;
      const request = {
        ...{ account, bucket, containerId: await idOf(bucket), action, ageMs },
        selection: withoutOverlaps(order.selection).map(({ etag, ...entry }) => ({
          ...entry,
          ...(etag && { etag: storedEtag(bareEtag(etag)) }),
        })),
        ...(target && { target: { ...target, containerId: await idOf(target.bucket) } }),
      };
      if (action !== 'delete-bucket') checkSelection(request);
      else if (order.selection.length > 0)
        throw new Failure('invalid', 'selection-invalid', 'delete-bucket takes no selection');
      if (requester === undefined) return statusOf(await tasks.start(request));
      const { token: _, ...origin } = requester;
      const { userId, login } = await identify(requester);
      const user = { ...origin, userId, ...(login && { login }) };
      return statusOf(await tasks.start({ ...request, requester: user }));
    },
    stop: async (requester: Requester | undefined, id: string) => {
      const task = await get(requester, id);
      await tasks.stop(task);
      return statusOf({ ...task, isStopping: true });
    },
    forget: async (requester: Requester | undefined, id: string) => {
      const task = await get(requester, id);
      if (!hasEnded(task))
        throw new Failure('conflict', 'task-running', `Task ${id} is running. Stop it first`);
      await tasks.forget(task);
    },
  };
}

function statusOf(task: ObjectTask): TaskStatus {
  const { id, action, bucket, selected, total, done, left, problems, target } = task;
  return {
    ...{ id, project_id: ownerId(task.account), user_id: task.requester?.userId ?? null },
    ...{ action, bucket, keys: task.selection.slice(0, 3).map(({ key }) => key), selected },
    target: target ? { bucket: target.bucket, from: target.from, to: target.to } : null,
    state: task.isStopping && !hasEnded(task) ? 'stopping' : task.state,
    ...{ total, done, left, problems, error: task.error ?? null },
    started_at: new Date(task.startedUs / 1000).toISOString(),
  };
}
