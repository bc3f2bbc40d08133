/** A failure with an S3 error code, which `render-error.ts` renders. */
import { Failure } from '#common';
import { errorTable, type S3Code } from './error-table.ts';

export interface S3FailureOptions {
  /** Replaces the default message. */
  readonly message?: string;
  /** Extra elements of the error document, in order. */
  readonly details?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly cause?: unknown;
  /** The access key that is not valid. Only the request log gets it. */
  readonly invalidKey?: string;
}

export class S3Failure extends Failure {
  readonly s3Code: S3Code;
  readonly details: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly invalidKey: string | undefined;

  constructor(code: S3Code, options: S3FailureOptions = {}) {
    const { kind, message } = errorTable[code];
    super(kind, kebab(code), options.message ?? message, { cause: options.cause });
    this.s3Code = code;
    this.details = options.details ?? {};
    this.headers = options.headers ?? {};
    this.invalidKey = options.invalidKey;
  }
}

/** `NoSuchKey` → `s3-no-such-key`. */
function kebab(code: S3Code): string {
  return `s3${code.replace(/([A-Z]+(?![a-z])|[A-Z])/g, (capital) => `-${capital.toLowerCase()}`)}`;
}

export function invalidArgument(name: string, value: string, message: string): S3Failure {
  return new S3Failure('InvalidArgument', {
    message,
    details: { ArgumentName: name, ArgumentValue: value },
  });
}

export function invalidRequest(message: string): S3Failure {
  return new S3Failure('InvalidRequest', { message });
}
