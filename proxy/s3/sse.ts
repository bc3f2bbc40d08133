/** The request and response headers of server-side encryption. */
import { createHash } from 'node:crypto';
import {
  type Container,
  customerMd5Field,
  type EncryptionRequest,
  encryptionField,
  type Fields,
  keyNameField,
  type WriteKey,
} from '#objects';
import { documentOf } from './config/bucket-document.ts';
import { encryptionDocument } from './config/simple-documents.ts';
import type { S3Services } from './context.ts';
import { invalidArgument, S3Failure } from './reply/s3-failure.ts';
import type { S3Request } from './request/request.ts';
import type { RequestHead } from './request/request-head.ts';

const sse = 'x-amz-server-side-encryption';
const kmsKey = `${sse}-aws-kms-key-id`;
const customer = `${sse}-customer`;

/** Built once, because a new string must be hashed for each lookup. */
const namesOf = (name: string) => ({
  name,
  algorithm: `${name}-algorithm`,
  key: `${name}-key`,
  md5: `${name}-key-md5`,
});
const ownNames = namesOf(customer);
const sourceNames = namesOf('x-amz-copy-source-server-side-encryption-customer');

/** Parses the three SSE-C headers. `prefix` selects those of a copy source. */
export function customerKeyOf(
  head: RequestHead,
  prefix?: 'x-amz-copy-source-',
): Buffer | undefined {
  const names = prefix === undefined ? ownNames : sourceNames;
  const { name } = names;
  const algorithm = head.headers.get(names.algorithm);
  const key = head.headers.get(names.key);
  const md5 = head.headers.get(names.md5);
  if (algorithm === undefined && key === undefined && md5 === undefined) return undefined;
  if (algorithm === undefined)
    throw new S3Failure('InvalidArgument', {
      message:
        'Requests specifying Server Side Encryption with Customer provided keys must provide a valid encryption algorithm.',
      details: { ArgumentName: `${name}-algorithm`, ArgumentValue: 'null' },
    });
  if (algorithm !== 'AES256')
    throw new S3Failure('InvalidEncryptionAlgorithmError', {
      details: { ArgumentName: `${name}-algorithm`, ArgumentValue: algorithm },
    });
  if (key === undefined || md5 === undefined)
    throw new S3Failure('InvalidArgument', {
      message:
        'Requests specifying Server Side Encryption with Customer provided keys must provide an appropriate secret key and the client calculated MD5 hash of the key.',
      details: { ArgumentName: `${name}-key`, ArgumentValue: 'null' },
    });
  const raw = Buffer.from(key, 'base64');
  if (raw.length !== 32)
    throw new S3Failure('InvalidArgument', {
      message: 'The secret key was invalid for the specified algorithm.',
      details: { ArgumentName: `${name}-key`, ArgumentValue: 'null' },
    });
  if (createHash('md5').update(raw).digest('base64') !== md5.trim())
    throw invalidArgument(
      `${name}-key-MD5`,
      md5,
      'The calculated MD5 hash of the key did not match the hash that was provided.',
    );
  return raw;
}

/** The key for a write, from the request or the bucket's default encryption. */
export async function writeKeyOf(
  request: S3Request,
  container: Container,
  services: S3Services,
): Promise<WriteKey | undefined> {
  const requested = requestedEncryption(request.head);
  // A bucket's own key was checked when it was set, perhaps in another region.
  const keyName = requested?.kind === 'aws:kms' ? requested.keyName : undefined;
  if (keyName !== undefined && keyName !== documentOf(encryptionDocument, container)?.keyId)
    await services.objects.keys.checkExists(keyName);
  const encryption = requested ?? defaultEncryptionOf(container);
  if (
    encryption?.kind === 'SSE-C' &&
    documentOf(encryptionDocument, container)?.blocked.includes('SSE-C')
  )
    throw new S3Failure('AccessDenied', {
      message: `The bucket ${container.name} blocks uploads with customer-provided keys (SSE-C). Use another encryption type.`,
    });
  return encryption === undefined
    ? undefined
    : await services.objects.encryption.forWrite(encryption);
}

/** A read may carry only SSE-C headers. */
export function refuseEncryptionOnRead({ headers }: RequestHead): void {
  const kind = headers.get(sse);
  if (kind === undefined) return;
  throw invalidArgument(sse, kind, `${sse} header is not supported for this operation.`);
}

function requestedEncryption(head: RequestHead): EncryptionRequest | undefined {
  const customerKey = customerKeyOf(head);
  const kind = head.headers.get(sse);
  const keyId = head.headers.get(kmsKey);
  if (customerKey !== undefined) {
    if (kind !== undefined)
      throw invalidArgument(
        customer,
        '',
        'Server Side Encryption with Customer provided key is incompatible with the encryption method specified',
      );
    return { kind: 'SSE-C', customerKey };
  }
  if (kind === undefined && keyId === undefined) return undefined;
  if (kind === 'AES256') {
    if (keyId === undefined) return { kind };
    throw invalidArgument(
      kmsKey,
      keyId,
      `Server Side Encryption with AWS KMS managed key requires HTTP header ${sse} : aws:kms`,
    );
  }
  if (kind === 'aws:kms')
    return keyId === undefined || keyId === '' ? { kind } : { kind, keyName: keyId };
  if (kind === 'aws:kms:dsse') throw new S3Failure('NotImplemented', { details: { Header: sse } });
  throw invalidArgument(sse, kind ?? 'null', 'The encryption method specified is not supported');
}

export function defaultEncryptionOf(container: Container): EncryptionRequest | undefined {
  const rule = documentOf(encryptionDocument, container);
  if (rule === undefined) return undefined;
  const { algorithm: kind, keyId } = rule;
  return keyId === undefined ? { kind } : { kind, keyName: keyId };
}

export function encryptionHeaders(system: Fields): Record<string, string> {
  const kind = system[encryptionField];
  if (kind === undefined) return {};
  if (kind === 'SSE-C')
    return {
      [`${customer}-algorithm`]: 'AES256',
      [`${customer}-key-md5`]: system[customerMd5Field] ?? '',
    };
  const name = system[keyNameField];
  return { [sse]: kind, ...(kind === 'aws:kms' && name !== undefined ? { [kmsKey]: name } : {}) };
}
