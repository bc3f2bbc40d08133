/** Translates MinIO's environment variables into those of Pileus. */
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { readOperatorFile } from '#common/documents/operator-file';
import { Failure } from '#common/failure';
import { readVariable } from '#common/system/environment';
import { bucketsOf, checkAccessKey, checkText } from '#server/control-plane/first-start';

type Environment = NodeJS.ProcessEnv;

/** Kubernetes sets these variables for a service whose name begins with `minio`. */
const serviceLink = /_(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP)(_\w+)?)$/;

/** MinIO's image sets `NAME_FILE` to these names, and so reads the secrets if they exist. */
const secretNames: Readonly<Record<string, string>> = {
  MINIO_ROOT_USER: 'access_key',
  MINIO_ACCESS_KEY: 'access_key',
  MINIO_ROOT_PASSWORD: 'secret_key',
  MINIO_SECRET_KEY: 'secret_key',
};

/** As MinIO reads it: a value is the rest of its line, without a pair of quotes around it. */
function parseEnvFile(path: string, warnings: string[]): Environment {
  const entries = readOperatorFile(path)
    .split('\n')
    .flatMap((text, at) => {
      const line = text.trim();
      if (line === '' || line.startsWith('#')) return [];
      const [, name, value = ''] = /^(?:export\s+)?([^=\s]+)=(.*)$/s.exec(line) ?? [];
      if (name === undefined)
        throw refusal(`Line ${at + 1} of ${path} must have the form NAME=VALUE`);
      if (/\s#/.test(value) && !/^(["']).*\1$/s.test(value))
        warnings.push(
          `In ${path}, the # and the rest of line ${at + 1} are part of ${name}, as in MinIO. A comment needs its own line.`,
        );
      return [[name, value.replace(/^(["'])(.*)\1$/s, '$2')]];
    });
  return Object.fromEntries(entries);
}

/** Remembers what was read, so that the rest can be named in a warning. */
export class MinioVariables {
  readonly warnings: string[] = [];
  private readonly env: Environment;
  private readonly used = new Set<string>();

  /** As in MinIO, the file of `MINIO_CONFIG_ENV_FILE` overrides the environment. */
  constructor(env: Environment) {
    const path = env.MINIO_CONFIG_ENV_FILE;
    const isRead = path && (path !== 'config.env' || fs.existsSync(path));
    this.env = { ...env, ...(isRead && parseEnvFile(path, this.warnings)) };
    this.used.add('MINIO_CONFIG_ENV_FILE');
  }

  /** The name and value of the first variable that is set. The other names are older names. */
  find(...names: string[]): readonly [name: string, value: string] | undefined {
    for (const name of names) this.used.add(name).add(`${name}_FILE`);
    for (const name of names) {
      // The file takes precedence, and a bare name is the name of a Docker secret.
      const usual = secretNames[name];
      const file = this.env[`${name}_FILE`] || (usual && `/run/secrets/${usual}`);
      const named = file && (fs.existsSync(file) ? file : resolve('/run/secrets', file));
      const path = named && (named !== `/run/secrets/${usual}` || fs.existsSync(named)) && named;
      const value = readVariable(
        path ? { [`${name}_FILE`]: path } : { [name]: this.env[name] },
        name,
      );
      if (value !== undefined) return [name, value];
    }
    return undefined;
  }

  get(...names: string[]): string | undefined {
    return this.find(...names)?.[1];
  }

  namesFrom(prefix: string): string[] {
    return Object.keys(this.env).filter((name) => name.startsWith(prefix));
  }

  unused(): string[] {
    return minioVariablesIn(this.env).filter(
      (name) => !this.used.has(name) && !isImageDefault(name, this.env[name]),
    );
  }
}

/** Tools that recreate a container with another image keep the variables of MinIO's image. */
const isImageDefault = (name: string, value: string | undefined): boolean =>
  name === 'MINIO_UPDATE_MINISIGN_PUBKEY' ||
  (name === 'MINIO_KMS_SECRET_KEY_FILE' && value === 'kms_master_key');

export const minioVariablesIn = (env: Environment): string[] =>
  Object.keys(env)
    .filter((name) => name.startsWith('MINIO_') && !serviceLink.test(name))
    .filter((name) => env[name] && !env[name].startsWith('tcp://'))
    .sort();

export interface Translation {
  readonly variables: Environment;
  readonly warnings: readonly string[];
}

const defaultRoot = 'minioadmin';

/**
 * `minio` is a folder of MinIO's that is taken over now, and `stored` is a folder that Pileus
 * already uses.
 */
export type FolderKind = 'new' | 'minio' | 'stored';

export function translateVariables(minio: MinioVariables, folder: FolderKind): Translation {
  const warnings = [...minio.warnings];
  const urlOf = (name: string): string | undefined => {
    const text = minio.get(name);
    if (text === undefined) return undefined;
    const url = URL.parse(text);
    if (url === null || !/^https?:$/.test(url.protocol))
      throw refusal(`${name} is not a URL. Use the form https://HOST[:PORT]`);
    if (url.pathname === '/') return url.origin;
    warnings.push(`${name} is ignored, because it has a path. Use a host name or port of its own.`);
    return undefined;
  };
  const s3Url = urlOf('MINIO_SERVER_URL');
  const dashboardUrl = urlOf('MINIO_BROWSER_REDIRECT_URL');
  if (s3Url !== undefined && s3Url === dashboardUrl)
    warnings.push('MINIO_BROWSER_REDIRECT_URL is ignored, because it is also MINIO_SERVER_URL.');
  const rootAccess = switchOf(minio, 'MINIO_API_ROOT_ACCESS');
  if (rootAccess === false)
    warnings.push(
      "MINIO_API_ROOT_ACCESS turns off only the migrated service accounts of MinIO's root user. The root user is the administrator, and works.",
    );
  const buckets = minio.get('MINIO_DEFAULT_BUCKETS');
  bucketsOf('MINIO_DEFAULT_BUCKETS', buckets ?? '');
  const variables = {
    ...rootOf(minio, folder, warnings),
    PILEUS_BUCKETS: buckets,
    PILEUS_MIGRATE_ROOT_ACCESS: rootAccess === false ? 'off' : undefined,
    PILEUS_S3_BASE_DOMAINS: minio.get('MINIO_DOMAIN'),
    PILEUS_S3_REGION: minio.get('MINIO_SITE_REGION', 'MINIO_REGION', 'MINIO_REGION_NAME'),
    PILEUS_S3_CORS_ORIGINS: minio.get('MINIO_API_CORS_ALLOW_ORIGIN') ?? '*',
    PILEUS_S3_STALE_UPLOAD_MS: minio.get('MINIO_API_STALE_UPLOADS_EXPIRY'),
    PILEUS_S3_NOTIFICATION_TARGETS: webhooksOf(minio).join(','),
    PILEUS_S3_OPEN_ID_PROVIDERS: openIdProvidersOf(minio).join(','),
    PILEUS_API_PUBLIC_S3_URL: s3Url,
    PILEUS_API_PUBLIC_DASHBOARD_URL: dashboardUrl === s3Url ? undefined : dashboardUrl,
    PILEUS_API_DASHBOARD: switchOf(minio, 'MINIO_BROWSER')?.toString(),
  };
  return { variables, warnings };
}

/** As `NAME=URL` of `s3.notificationTargets`. MinIO calls the target without a suffix `_`. */
function webhooksOf(minio: MinioVariables): string[] {
  const prefix = 'MINIO_NOTIFY_WEBHOOK_';
  return minio.namesFrom(`${prefix}ENABLE`).flatMap((enabler) => {
    const suffix = enabler.slice(`${prefix}ENABLE`.length);
    const get = (key: string) => minio.get(`${prefix}${key}${suffix}`);
    // Notifications are always queued on the devices, so that variable asks for nothing more.
    const [endpoint, token] = [get('ENDPOINT'), get('AUTH_TOKEN'), get('QUEUE_DIR')];
    if (switchOf(minio, enabler) !== true) return [];
    const url = URL.parse(endpoint ?? '');
    if (url === null) throw refusal(`${prefix}ENDPOINT${suffix} must be the URL of the webhook`);
    url.hash = `format=minio${token === undefined ? '' : `&token=${encodeURIComponent(token)}`}`;
    return `${suffix.slice(1) || '_'}=${url.href.replaceAll(',', '%2C')}`;
  });
}

/** As entries of `s3.openIdProviders`. The variables of the console's login stay unused. */
function openIdProvidersOf(minio: MinioVariables): string[] {
  const prefix = 'MINIO_IDENTITY_OPENID_';
  return minio.namesFrom(`${prefix}CONFIG_URL`).flatMap((variable) => {
    const suffix = variable.slice(`${prefix}CONFIG_URL`.length);
    const get = (key: string) => minio.get(`${prefix}${key}${suffix}`);
    const [address, client, policies] = [get('CONFIG_URL'), get('CLIENT_ID'), get('ROLE_POLICY')];
    const claim = (get('CLAIM_PREFIX') ?? '') + (get('CLAIM_NAME') ?? 'policy');
    if (address === undefined || switchOf(minio, `${prefix}ENABLE${suffix}`) === false) return [];
    const url = URL.parse(address);
    if (url === null || !/^https?:$/.test(url.protocol))
      throw refusal(`${variable} must be the URL of the provider's discovery document`);
    if (client === undefined) throw refusal(`${variable} needs ${prefix}CLIENT_ID${suffix}`);
    const source = policies ? { policies: policies.replace(/\s*,\s*/g, ' ') } : { claim };
    url.hash = new URLSearchParams({ client, ...source }).toString();
    return `${suffix.slice(1) || '_'}=${url.href.replaceAll(',', '%2C')}`;
  });
}

function switchOf(minio: MinioVariables, name: string): boolean | undefined {
  const text = minio.get(name);
  if (text === undefined) return undefined;
  if (/^(on|true|yes|enabled?|1)$/i.test(text)) return true;
  if (/^(off|false|no|disabled?|0)$/i.test(text)) return false;
  throw refusal(`${name} must be on or off`);
}

/** The root user is both the administrator's S3 key and the login of the dashboard. */
function rootOf(minio: MinioVariables, folder: FolderKind, warnings: string[]): Environment {
  const user = minio.find('MINIO_ROOT_USER', 'MINIO_ACCESS_KEY');
  const password = minio.find('MINIO_ROOT_PASSWORD', 'MINIO_SECRET_KEY');
  if (user === undefined && password === undefined) {
    if (minio.namesFrom('PILEUS_ACCESS_KEY').length > 0) return {};
    // A forgotten variable must not open existing data to a well-known password.
    if (folder === 'stored') {
      warnings.push('MINIO_ROOT_USER is not set, so the stored root user and password stay.');
      return {};
    }
    if (folder === 'new') {
      warnings.push(
        `MINIO_ROOT_USER is not set, so the root user gets a random password and key, and ${defaultRoot} does not work. To choose them, set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD and start again.`,
      );
      return {};
    }
    // MinIO served this folder with these credentials, so its clients have them.
    warnings.push(
      `The root user and password are the well-known ${defaultRoot}. Set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD.`,
    );
  } else if (user === undefined || password === undefined) {
    throw refusal('Set both MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, or neither');
  } else {
    checkAccessKey(...user);
    checkText(...password);
  }
  const [name, secret] = [user?.[1] ?? defaultRoot, password?.[1] ?? defaultRoot];
  return {
    PILEUS_ACCESS_KEY: name,
    PILEUS_SECRET_KEY: secret,
    PILEUS_ADMIN_USER: name,
    PILEUS_ADMIN_PASSWORD: secret,
  };
}

export const refusal = (why: string) => new Failure('invalid', 'bad-environment', why);
