/** The stored entries of a notification queue (docs/formats/notification-queue.md). */
import { Failure } from '#common';
import type { Fields, ObjectInfo } from '#objects';
import type { EventName } from './event-names.ts';

export interface ObjectDetails {
  readonly size?: number;
  readonly etag?: string;
  readonly versionId?: string | undefined;
  /** This field and the next are stored only for MinIO's format. */
  readonly contentType?: string;
  readonly metadata?: Fields;
}

/** What happened to an object. */
export interface Outcome extends ObjectDetails {
  readonly event: EventName;
}

export interface QueuedEvent extends ObjectDetails {
  /** The event's name as the target knows it, without `s3:`. */
  readonly name: string;
  readonly timeUs: number;
  /** Orders the events of one key. */
  readonly sequencer: string;
}

/** A change that is about to start. */
export interface Intent {
  readonly kind: 'create' | 'delete' | 'update';
  /** The possible events that the rule selects, each with the name that the target gets. */
  readonly names: Readonly<Partial<Record<EventName, string>>>;
  readonly versionId?: string | undefined;
}

/** What one request causes under one rule. The entry has an intent until its events are known. */
export interface QueueEntry {
  readonly rule: string;
  readonly bucket: string;
  readonly key: string;
  readonly startedUs: number;
  readonly principal: string;
  readonly sourceIp: string;
  readonly userAgent: string;
  readonly requestId: string;
  readonly hostId: string;
  readonly intent?: Intent | undefined;
  readonly events: readonly QueuedEvent[];
}

/** A record of the audit log, as the target gets it. */
export interface AuditEntry {
  readonly startedUs: number;
  readonly document: string;
  readonly intent?: undefined;
}

export type AnyEntry = QueueEntry | AuditEntry;

/** In the name of a queue of audit records. No project has this account. */
export const auditAccount = 'audit';

export function outcomeOf(event: EventName, info: ObjectInfo): Outcome {
  const { size, etag, versionId, contentType, metadata } = info;
  return { event, size, etag, versionId, contentType, metadata };
}

const version = 1;

export const encodeRecord = (value: object): string => JSON.stringify({ version, ...value });

/** For entries and leases. Devices verify checksums, so only the version can be wrong. */
export function decodeRecord<T>(text: string): T {
  const value: T & { readonly version?: unknown } = JSON.parse(text);
  if (value.version === version) return value;
  throw new Failure(
    'corrupt',
    'row-malformed',
    'A notification queue has the format of a newer release. Upgrade this machine',
    { facts: { version: String(value.version) } },
  );
}
