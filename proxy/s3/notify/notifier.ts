/** The interface for sending bucket event notifications. */
import type { Container } from '#objects';
import type { S3Request } from '../request/request.ts';

export interface BucketEvent {
  /** `ObjectCreated:Put` and the like. */
  readonly event: string;
  readonly container: Container;
  readonly key: string;
  readonly size?: number;
  readonly etag?: string;
  readonly versionId?: string;
}

export interface Notifier {
  hasTarget(target: string): boolean;
  /** Returns immediately. If the queue is full, the event is dropped and counted. */
  notify(request: S3Request | undefined, event: BucketEvent): void;
  close(): Promise<void>;
}

export const silentNotifier: Notifier = {
  hasTarget: () => false,
  notify: () => undefined,
  close: async () => undefined,
};
