import { createHmac } from 'node:crypto';
import { equalSignatures } from '../body/chunk-signature.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { Caller, SignatureDetails } from '../request/request.ts';
import type { AuthenticateOptions } from './authenticated.ts';
import { parseCredential } from './credential.ts';
import { findKey } from './find-key.ts';
import { parseAmzDate } from './request-time.ts';

export interface FormAuthentication {
  readonly caller: Caller;
  readonly signature: SignatureDetails;
}

/** Undefined for an anonymous form, which has no policy. */
export async function authenticateForm(
  fields: ReadonlyMap<string, string>,
  options: AuthenticateOptions,
): Promise<FormAuthentication | undefined> {
  const policy = fields.get('policy');
  if (policy === undefined) return undefined;
  if (fields.has('x-amz-algorithm') || fields.has('x-amz-signature'))
    return await proveV4(fields, policy, options);
  return await proveV2(fields, policy, options);
}

function missing(name: string): S3Failure {
  return new S3Failure('InvalidArgument', {
    message: `Bucket POST must contain a field named '${name}'.  If it is specified, please check the order of the fields.`,
    details: { ArgumentName: name, ArgumentValue: '' },
  });
}

async function proveV4(
  fields: ReadonlyMap<string, string>,
  policy: string,
  options: AuthenticateOptions,
): Promise<FormAuthentication> {
  const value = (name: string): string => {
    const text = fields.get(name);
    if (text === undefined) throw missing(name);
    return text;
  };
  if (value('x-amz-algorithm') !== 'AWS4-HMAC-SHA256')
    throw new S3Failure('InvalidArgument', {
      message: 'X-Amz-Algorithm only supports "AWS4-HMAC-SHA256".',
    });
  const refuse = (message: string) => new S3Failure('InvalidArgument', { message });
  const credential = parseCredential(value('x-amz-credential'), refuse);
  const atMs = parseAmzDate(value('x-amz-date'));
  if (atMs === undefined)
    throw new S3Failure('AccessDenied', {
      message: 'X-Amz-Date must be a timestamp such as 20300101T000000Z.',
    });
  const known = await findKey(credential.accessKey, fields.get('x-amz-security-token'), options);
  const key = options.keys.get(credential, known.secret);
  if (!equalSignatures(key.sign(policy), value('x-amz-signature')))
    throw new S3Failure('SignatureDoesNotMatch');
  const ageMs = options.clock.nowUs() / 1000 - atMs;
  return {
    caller: known.caller,
    signature: { version: 'AWS4-HMAC-SHA256', kind: 'POST', ageMs, signedMs: atMs },
  };
}

async function proveV2(
  fields: ReadonlyMap<string, string>,
  policy: string,
  options: AuthenticateOptions,
): Promise<FormAuthentication> {
  const accessKey = fields.get('awsaccesskeyid');
  const signature = fields.get('signature');
  if (accessKey === undefined) throw missing('AWSAccessKeyId');
  if (signature === undefined) throw missing('signature');
  const known = await findKey(accessKey, fields.get('x-amz-security-token'), options);
  const expected = createHmac('sha1', known.secret).update(policy).digest('base64');
  if (!equalSignatures(expected, signature)) throw new S3Failure('SignatureDoesNotMatch');
  return { caller: known.caller, signature: { version: 'AWS', kind: 'POST', ageMs: 0 } };
}
