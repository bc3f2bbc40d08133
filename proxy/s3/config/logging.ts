/** A bucket's server access logging configuration. */

import { isFailure } from '#common';
import { S3Failure } from '../reply/s3-failure.ts';
import { xmlSchemas } from '../xml/documents.ts';
import { element, wrap } from '../xml/write.ts';
import { type LogKeyFormat, parseKeyFormat, renderKeyFormat } from './access-log-key.ts';
import type { BucketDocument } from './bucket-document.ts';
import { requiredText } from './document-fields.ts';

export interface Logging {
  /** Undefined if logging is disabled. */
  readonly target: LogTarget | undefined;
}

export interface LogTarget {
  readonly bucket: string;
  readonly prefix: string;
  readonly format: LogKeyFormat;
}

export const loggingDocument: BucketDocument<Logging> = {
  field: 's3-logging',
  schema: xmlSchemas.logging,
  absent: { inner: '' },
  parse: (root) => {
    const enabled = root.child('LoggingEnabled');
    if (enabled === undefined) return { target: undefined };
    if (enabled.children('TargetGrants').length > 0)
      throw new S3Failure('AccessControlListNotSupported');
    const prefix = enabled.childText('TargetPrefix') ?? '';
    const bucket = requiredText(enabled, 'TargetBucket');
    const format = parseKeyFormat(enabled.child('TargetObjectKeyFormat'));
    return { target: { bucket, prefix, format } };
  },
  render: ({ target }) =>
    target === undefined
      ? ''
      : wrap(
          'LoggingEnabled',
          element('TargetBucket', target.bucket) +
            element('TargetPrefix', target.prefix) +
            renderKeyFormat(target.format),
        ),
  check: async ({ target }, { delegate }) => {
    if (target === undefined) return;
    try {
      const { prefix, bucket } = target;
      await delegate({ work: 'Access logging', action: 's3:PutObject', prefix }, bucket);
    } catch (error) {
      if (!isFailure(error, 'missing') && !isFailure(error, 'invalid')) throw error;
      throw new S3Failure('InvalidTargetBucketForLogging', {
        details: { TargetBucket: target.bucket },
        cause: error,
      });
    }
  },
};
