/**
 * The requests of a task. They pass the listener's pipeline as a client's do, so they count towards
 * the project's share in fair queuing, pay its rate limits, and appear in the request log under the
 * user's name.
 */
import { Buffer } from 'node:buffer';
import { type Clock, type Random, randomHex } from '#common';
import type { Container, ObjectService, ObjectTask } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { type Authenticator, memberOf } from '../../authenticator.ts';
import type { Ended, Handler } from '../../exchange.ts';
import { SubRequestBody } from '../../sub-request-body.ts';
import { ownerId } from '../access/owner-id.ts';
import type { DispatchServices, S3Exchange } from '../context.ts';
import { Permit, type PermitObject } from '../dispatch/permit.ts';
import { emptyReply } from '../reply/reply.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { Caller, S3Request } from '../request/request.ts';

export interface TaskParts {
  readonly objects: ObjectService;
  readonly authenticator: Pick<Authenticator, 'findUser'>;
  readonly clock: Clock;
  readonly random: Random;
  /** S3's pipeline. */
  readonly handler: Handler;
  readonly ended?: (ended: Ended) => void;
}

const methods = {
  ListObjectsV2: 'GET',
  ListObjectVersions: 'GET',
  ListMultipartUploads: 'GET',
  HeadObject: 'HEAD',
  GetObject: 'GET',
  CopyObject: 'PUT',
  DeleteObject: 'DELETE',
  AbortMultipartUpload: 'DELETE',
  DeleteBucket: 'DELETE',
} as const;

export interface TaskRequest {
  readonly operation: keyof typeof methods;
  readonly container: Container;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** The request completes a step whose rights have been checked, so no policy binds it. */
  readonly isGranted?: boolean;
}

/** A request that has been admitted. */
export class Acting {
  readonly request: S3Request;
  readonly services: DispatchServices;
  readonly isOperator: boolean;

  constructor(request: S3Request, services: DispatchServices, isOperator: boolean) {
    this.request = request;
    this.services = services;
    this.isOperator = isOperator;
  }

  with(changes: Partial<Omit<S3Request, 'caller'>>): Acting {
    return new Acting({ ...this.request, ...changes }, this.services, this.isOperator);
  }

  /** No policy of a tenant binds the operator. */
  may(action: Action, container: Container, object?: PermitObject): boolean {
    return this.isOperator || new Permit(this.request).may(action, container, object);
  }

  isDenied(action: Action, container: Container, object: PermitObject): boolean {
    return !this.isOperator && new Permit(this.request).isDenied(action, container, object);
  }

  need(action: Action, container: Container, object?: PermitObject): void {
    if (!this.may(action, container, object)) throw lacking(action, container);
  }
}

export const lacking = (action: Action, { name }: Container) =>
  new S3Failure('AccessDenied', {
    message: `This requires ${action} in bucket ${name}. Change the policy, or ask a member of its project.`,
  });

/** Fails as the request does. */
export type Send = <T>(request: TaskRequest, work: (acting: Acting) => Promise<T>) => Promise<T>;

/** With the requester's present rights. Undefined if the user or the login has none left. */
export async function findSender(parts: TaskParts, task: ObjectTask): Promise<Send | undefined> {
  const { account, requester } = task;
  if (requester === undefined) return operatorSender(parts, task);
  const { userId, login } = requester;
  const identity = await parts.authenticator.findUser?.(userId, ownerId(account), login);
  return identity && senderOf(parts, task, identity);
}

export function operatorSender(parts: TaskParts, { requester: _, ...task }: ObjectTask): Send {
  return senderOf(parts, task, { ...memberOf(ownerId(task.account)), userName: 'operator' });
}

function senderOf(parts: TaskParts, task: ObjectTask, identity: Caller['identity']): Send {
  const caller = { accessKey: '', identity, account: task.account };
  return (request, work) => send({ ...parts, task, caller }, request, work);
}

const noBody = Buffer.alloc(0);

async function send<T>(
  parts: TaskParts & { readonly task: ObjectTask; readonly caller: Caller },
  { operation, container, key = '', query, isGranted }: TaskRequest,
  work: (acting: Acting) => Promise<T>,
): Promise<T> {
  const { clock, random, task, caller } = parts;
  const { requester } = task;
  const headers = requester?.headers ?? {};
  const path = [container.name, ...key.split('/')].map(encodeURIComponent).join('/');
  let outcome: { readonly value: T } | undefined;
  const exchange: S3Exchange = {
    method: methods[operation],
    url: `/${path}${query === undefined ? '' : `?${new URLSearchParams(query)}`}`,
    headers,
    rawHeaders: Object.entries(headers).flat(),
    body: new SubRequestBody(noBody, 0),
    transactionId: `tx${randomHex(random, 12)}-task-${task.id}`,
    startedMs: clock.monotonicMs(),
    peer: { remoteAddress: requester?.address ?? '' },
    secure: requester?.isSecure ?? true,
    delegation: {
      caller,
      account: task.account,
      address: { bucket: container.name, key },
      query: new Map(Object.entries(query ?? {})),
      operation,
      run: async (request, services) => {
        request.trace.container = container;
        const isUnbound = requester === undefined || isGranted === true;
        outcome = { value: await work(new Acting(request, services, isUnbound)) };
        return emptyReply(request.head.method === 'DELETE' ? 204 : 200);
      },
    },
  };
  const reply = await parts.handler(exchange);
  parts.ended?.({
    ...{ exchange, trace: exchange.trace ?? {}, reply, isAborted: false, isHealthCheck: false },
    body: { takenBytes: 0, sentBytes: 0, clientMs: 0 },
    responseMs: clock.monotonicMs() - exchange.startedMs,
  });
  if (outcome === undefined) throw exchange.failure ?? new S3Failure('SlowDown');
  return outcome.value;
}
