/** Reads the first start's credentials and buckets from the environment. Errors quote no secret. */
import { Failure } from '#common/failure';
import { readVariable } from '#common/system/environment';
import { isBucketName } from '#proxy/s3/request/bucket-name';

const anonymousAccess = ['download', 'upload', 'public'] as const;
type AnonymousAccess = (typeof anonymousAccess)[number];

export interface FirstStartConfig {
  /** What is absent is generated, except for the user name `admin`. */
  readonly admin: {
    readonly username?: string;
    readonly password?: string;
    readonly accessKey?: string;
    readonly secretKey?: string;
  };
  readonly buckets: readonly string[];
  readonly anonymous: ReadonlyMap<string, AnonymousAccess>;
  /** Later starts apply changed credentials too, and create the buckets that are missing. */
  readonly isEveryStart: boolean;
}

const bucketsMax = 1_000;

export function readFirstStart(env: NodeJS.ProcessEnv = process.env): FirstStartConfig {
  const read = (name: string) => readVariable(env, `PILEUS_${name}`);
  const [username, password] = [read('ADMIN_USER'), read('ADMIN_PASSWORD')];
  if (username !== undefined) checkText('PILEUS_ADMIN_USER', username);
  if (password !== undefined) checkText('PILEUS_ADMIN_PASSWORD', password);
  const everyStart = read('EVERY_START') ?? 'no';
  if (!/^(yes|true|no|false)$/.test(everyStart))
    throw refusal('PILEUS_EVERY_START must be yes or no');
  return {
    admin: {
      ...(username !== undefined && { username }),
      ...(password !== undefined && { password }),
      ...keyOf(read('ACCESS_KEY'), read('SECRET_KEY')),
    },
    ...bucketsOf('PILEUS_BUCKETS', read('BUCKETS') ?? ''),
    isEveryStart: /^(yes|true)$/.test(everyStart),
  };
}

function keyOf(accessKey: string | undefined, secretKey: string | undefined) {
  if (accessKey === undefined && secretKey === undefined) return {};
  if (accessKey === undefined || secretKey === undefined)
    throw refusal('Set both PILEUS_ACCESS_KEY and PILEUS_SECRET_KEY, or neither');
  checkAccessKey('PILEUS_ACCESS_KEY', accessKey);
  checkText('PILEUS_SECRET_KEY', secretKey);
  return { accessKey, secretKey };
}

export function checkAccessKey(variable: string, accessKey: string): void {
  // These four characters separate the fields of an Authorization header.
  if (/^[!-~]{3,128}$/.test(accessKey) && !/[/,:=]/.test(accessKey)) return;
  throw refusal(
    `${variable} must have 3 to 128 ASCII characters, without spaces and without / , : =`,
  );
}

export function checkText(variable: string, text: string): void {
  if (/^\P{Cc}{1,256}$/u.test(text) && text.trim() === text) return;
  throw refusal(
    `${variable} must have at most 256 characters, without line breaks or other control characters, and no space at either end`,
  );
}

/** Each entry is `NAME`, or `NAME:ACCESS` for anonymous access. */
export function bucketsOf(variable: string, list: string) {
  const buckets = new Set<string>();
  const anonymous = new Map<string, AnonymousAccess>();
  for (const entry of list.split(/[\s,;]+/).filter((one) => one !== '')) {
    const [name = '', word = 'none', ...rest] = entry.split(':');
    const access = anonymousAccess.find((one) => one === word);
    if (!isBucketName(name))
      throw refusal(
        `${variable}: ${JSON.stringify(name)} is not a valid bucket name: use 3 to 63 lower-case letters, digits, dots and dashes, with a letter or digit at each end`,
      );
    if (rest.length > 0 || (access === undefined && !['none', 'private'].includes(word)))
      throw refusal(
        `${variable}: ${JSON.stringify(entry)} has an unknown policy: use download, upload, public or none`,
      );
    buckets.add(name);
    if (access !== undefined) anonymous.set(name, access);
  }
  if (buckets.size > bucketsMax)
    throw refusal(`${variable} names ${buckets.size} buckets; at most ${bucketsMax} are allowed`);
  return { buckets: [...buckets], anonymous };
}

const refusal = (why: string) => new Failure('invalid', 'bad-environment', why);
