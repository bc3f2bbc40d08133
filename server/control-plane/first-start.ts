/** Reads the first start's S3 key and buckets from the environment. Errors never quote a key. */
import { Failure } from '#common/failure';
import { isBucketName } from '#proxy/bucket-name';

export interface FirstStartConfig {
  readonly key: { readonly accessKey: string; readonly secretKey: string } | undefined;
  readonly buckets: readonly string[];
}

const bucketsMax = 1_000;

/** An empty variable counts as unset, because compose files pass undefined ones as empty. */
export function readFirstStart(env: NodeJS.ProcessEnv = process.env): FirstStartConfig {
  const { PILEUS_ACCESS_KEY = '', PILEUS_SECRET_KEY = '', PILEUS_BUCKETS = '' } = env;
  return { key: keyOf(PILEUS_ACCESS_KEY, PILEUS_SECRET_KEY), buckets: bucketsOf(PILEUS_BUCKETS) };
}

function keyOf(accessKey: string, secretKey: string): FirstStartConfig['key'] {
  if (accessKey === '' && secretKey === '') return undefined;
  if (accessKey === '' || secretKey === '')
    throw refusal('Set both PILEUS_ACCESS_KEY and PILEUS_SECRET_KEY, or neither');
  // These four separate the fields of an Authorization header.
  if (!/^[!-~]{3,128}$/.test(accessKey) || /[/,:=]/.test(accessKey))
    throw refusal(
      'PILEUS_ACCESS_KEY must have 3 to 128 ASCII characters, without spaces and without / , : =',
    );
  if (!/^\P{Cc}{1,256}$/u.test(secretKey) || secretKey.trim() !== secretKey)
    throw refusal(
      'PILEUS_SECRET_KEY must have at most 256 characters, without line breaks or other control characters, and no space at either end',
    );
  return { accessKey, secretKey };
}

function bucketsOf(list: string): string[] {
  const names = [...new Set(list.split(/[\s,;]+/).filter((name) => name !== ''))];
  const bad = names.find((name) => !isBucketName(name));
  if (bad !== undefined) {
    const remedy = bad.includes(':')
      ? 'give the name alone, and set a bucket policy with an S3 client'
      : 'use 3 to 63 lower-case letters, digits, dots and dashes, with a letter or digit at each end';
    throw refusal(`PILEUS_BUCKETS: ${JSON.stringify(bad)} is not a valid bucket name: ${remedy}`);
  }
  if (names.length > bucketsMax)
    throw refusal(
      `PILEUS_BUCKETS names ${names.length} buckets; at most ${bucketsMax} are allowed`,
    );
  return names;
}

const refusal = (why: string) => new Failure('invalid', 'bad-environment', why);
