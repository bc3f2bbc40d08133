/** The interface through which operations cause bucket notifications. */
import type { Container, DeleteOutcome, ObjectInfo, PutOutcome } from '#objects';
import { retryLater } from '../reply/render-error.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import type { AccessEvent, CreationEvent, DeletionGroup, UpdateEvent } from './event-names.ts';
import type { EventFormat } from './targets/definition.ts';

/** The object of an event, and who caused it. */
export interface EventSubject {
  readonly by: S3Request | 'lifecycle' | 'swift' | 'restore';
  readonly container: Container;
  readonly key: string;
  /** The version that the request names. */
  readonly versionId?: string | undefined;
}

/**
 * `creating`, `deleting` and `updating` run a change, and resolve when its events are stored. They
 * throw `BacklogFull` before the change starts. None waits for delivery.
 */
export interface Notifier {
  /** Undefined if the ARN names no target that the account may use. */
  formatOf(arn: string, account: string): Promise<EventFormat | undefined>;
  creating(
    subject: EventSubject,
    event: CreationEvent,
    write: () => Promise<PutOutcome>,
  ): Promise<PutOutcome>;
  deleting(
    subject: EventSubject,
    group: DeletionGroup,
    remove: () => Promise<DeleteOutcome>,
  ): Promise<DeleteOutcome>;
  updating(
    subject: EventSubject,
    event: UpdateEvent,
    update: () => Promise<ObjectInfo>,
  ): Promise<ObjectInfo>;
  /** Never fails a read: an event that cannot be stored is counted as lost. */
  accessed(subject: EventSubject, event: AccessEvent, info: ObjectInfo): Promise<void> | undefined;
  close(): Promise<void>;
}

export class BacklogFull extends S3Failure {
  constructor(target: string) {
    super('SlowDown', {
      message: `Too many notifications of this project are waiting for the target ${target}. Retry when its receiver accepts them, or remove the bucket's notification rule.`,
      headers: retryLater,
    });
  }
}

export const silentNotifier: Notifier = {
  formatOf: async () => undefined,
  creating: (_subject, _event, write) => write(),
  deleting: (_subject, _group, remove) => remove(),
  updating: (_subject, _event, update) => update(),
  accessed: () => undefined,
  close: async () => undefined,
};
