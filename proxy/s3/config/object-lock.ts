/** Object Lock: a bucket's default retention, and the lock headers of writes. */

import {
  type Container,
  containerLockField,
  defaultLock,
  type Fields,
  keepsLocks,
  legalHoldField,
  lockModeField,
  lockUntilField,
} from '#objects';
import { invalidArgument, invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { parseIsoTime } from '../request/iso-time.ts';
import type { S3Request } from '../request/request.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml } from '../xml/schema.ts';
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { enumText, wholeNumber } from './document-fields.ts';

export type LockMode = 'GOVERNANCE' | 'COMPLIANCE';
const modes = ['GOVERNANCE', 'COMPLIANCE'] as const;

export interface ObjectLock {
  readonly retention:
    | {
        readonly mode: LockMode;
        readonly days: number | undefined;
        readonly years: number | undefined;
      }
    | undefined;
}

export const objectLockDocument: BucketDocument<ObjectLock> = {
  field: containerLockField,
  schema: xmlSchemas.objectLock,
  absent: { error: 'ObjectLockConfigurationNotFoundError' },
  parse: parseLock,
  render: renderLock,
};

export const lockWithoutDefault = element('ObjectLockEnabled', 'Enabled');

function parseLock(root: XmlNode): ObjectLock {
  enumText(root, 'ObjectLockEnabled', ['Enabled']);
  const retention = root.child('Rule')?.child('DefaultRetention');
  if (retention === undefined) return { retention: undefined };
  const mode = enumText(retention, 'Mode', modes);
  const [days, years] = [period(retention, 'Days', 36_500), period(retention, 'Years', 100)];
  if ((days === undefined) === (years === undefined))
    throw malformedXml('DefaultRetention needs exactly one of Days and Years');
  return { retention: { mode, days, years } };
}

function period(node: XmlNode, name: string, max: number): number | undefined {
  if (node.children(name).length === 0) return undefined;
  const value = wholeNumber(node, name);
  if (value <= 0 || value > max)
    throw new S3Failure('InvalidRetentionPeriod', {
      message: `Default retention period must be a positive integer value of at most ${max}.`,
    });
  return value;
}

function renderLock({ retention }: ObjectLock): string {
  if (retention === undefined) return lockWithoutDefault;
  const inner =
    element('Mode', retention.mode) +
    optionalElement('Days', retention.days) +
    optionalElement('Years', retention.years);
  return lockWithoutDefault + wrap('Rule', wrap('DefaultRetention', inner));
}

export function checkHasLock(container: Container): void {
  if (!keepsLocks(container.system))
    throw invalidRequest('Bucket is missing Object Lock Configuration');
}

/** The lock fields of a new version, from the request or the bucket's default. */
export function lockOfWrite(request: S3Request, container: Container): Fields {
  const { headers } = request.head;
  const mode = headers.get('x-amz-object-lock-mode');
  const until = headers.get('x-amz-object-lock-retain-until-date');
  const hold = headers.get('x-amz-object-lock-legal-hold');
  const fields: Record<string, string> = {};
  checkBoth(mode, until);
  if ((mode ?? hold) !== undefined && !keepsLocks(container.system))
    throw invalidRequest('Bucket is missing ObjectLockConfiguration');
  if (hold !== undefined) {
    if (hold !== 'ON' && hold !== 'OFF')
      throw invalidArgument(
        'x-amz-object-lock-legal-hold',
        hold,
        "Legal Hold must be either of 'ON' or 'OFF'",
      );
    fields[legalHoldField] = hold;
  }
  if (mode !== undefined && until !== undefined) {
    if (!modes.some((known) => known === mode))
      throw invalidArgument('x-amz-object-lock-mode', mode, 'Unknown wormMode directive.');
    fields[lockModeField] = mode;
    fields[lockUntilField] = untilSeconds(until, request.nowMs);
    return fields;
  }
  // The retention of a multipart upload starts with the upload.
  return { ...fields, ...defaultLock(container, request.clock) };
}

function checkBoth(mode: string | undefined, until: string | undefined): void {
  if ((mode === undefined) === (until === undefined)) return;
  throw invalidArgument(
    mode === undefined ? 'x-amz-object-lock-mode' : 'x-amz-object-lock-retain-until-date',
    '',
    'x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied',
  );
}

/** A date in the future, as seconds. */
export function untilSeconds(text: string, nowMs: number): string {
  const ms = text.includes('T') ? parseIsoTime(text) : undefined;
  if (ms === undefined)
    throw invalidArgument(
      'x-amz-object-lock-retain-until-date',
      text,
      'The retain until date must be provided in ISO 8601 format',
    );
  if (ms <= nowMs)
    throw invalidArgument(
      'x-amz-object-lock-retain-until-date',
      text,
      'The retain until date must be in the future!',
    );
  return String(Math.ceil(ms / 1000));
}

export function untilDate(seconds: string): string {
  return new Date(Number(seconds) * 1000).toISOString();
}

export function lockHeaders(system: Fields): Record<string, string> {
  const headers: Record<string, string> = {};
  const { [lockModeField]: mode, [lockUntilField]: until, [legalHoldField]: hold } = system;
  if (mode !== undefined && until !== undefined) {
    headers['x-amz-object-lock-mode'] = mode;
    headers['x-amz-object-lock-retain-until-date'] = untilDate(until);
  }
  if (hold !== undefined) headers['x-amz-object-lock-legal-hold'] = hold;
  return headers;
}
