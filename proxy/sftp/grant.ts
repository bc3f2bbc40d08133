/** The right by which a file is open. It is checked again, since a handle may last for hours. */
import { assert } from '#common';
import { loadAccountState } from '../access/account-state.ts';
import { findForPolicy } from '../s3/access/bucket-rights.ts';
import { s3Principal } from '../s3/access/s3-principal.ts';
import type { Dispatch } from '../s3/context.ts';
import { Acting } from '../s3/tasks/task-requests.ts';
import type { S3Requests } from './s3-requests.ts';

export const recheckMs = 2_500;

export class Grant {
  /** The request that opened the file. */
  opened: Parameters<Dispatch> | undefined;

  /** Fails unless the present roles and policies allow that request. */
  async check(s3: S3Requests, action: 's3:GetObject' | 's3:PutObject'): Promise<void> {
    assert(this.opened !== undefined, 'an open file has a request');
    const [first, services] = this.opened;
    const { objects, clock } = s3.parts;
    const caller = await s3.findCaller();
    // A head has the budget for matching policies.
    const present = { caller, nowMs: clock.latestUs() / 1000, head: { ...first.head } };
    const request = { ...first, ...present, accountStates: new Map() };
    const { bucket, key } = request;
    const container = await objects.containers.resolve(bucket, caller.account);
    await loadAccountState(s3Principal(request).caller, container.account, services);
    const isNew = action === 's3:PutObject';
    const info = isNew ? undefined : await findForPolicy(objects, container, key);
    new Acting(request, services, false).need(action, container, { key, info, isNew });
  }
}
