/** Amazon's JavaScript SDK, pointed at a test cloud. */
import { GetObjectCommand, S3 } from '@aws-sdk/client-s3';
import type { S3Keys } from '../support/s3-client.ts';

/** The SDK keeps its defaults, but does not retry: a retry would hide a failed request. */
export const amazonS3 = (endpoint: string, keys: S3Keys): S3 =>
  new S3({
    endpoint,
    forcePathStyle: true,
    region: 'us-east-1',
    credentials: { accessKeyId: keys.access_key, secretAccessKey: keys.secret_key },
    maxAttempts: 1,
    // The user's own configuration must change nothing.
    configFilepath: '/dev/null',
    filepath: '/dev/null',
    defaultsMode: 'standard',
    requestHandler: { httpAgent: { keepAlive: false } },
  } as ConstructorParameters<typeof S3>[0] & object);

export async function readObject(s3: S3, input: GetObjectCommand['input']): Promise<Buffer> {
  const { Body } = await s3.send(new GetObjectCommand(input));
  return Buffer.from((await Body?.transformToByteArray()) ?? []);
}
