/** Reads the source of a migration from the environment. Errors quote no secret. */
import { resolve } from 'node:path';
import { Failure } from '#common/failure';
import { readVariable } from '#common/system/environment';

export interface AskedMigration {
  /** The origin of a URL, or an absolute path. */
  readonly from: string;
  /** By default the administrator's key. */
  readonly accessKey?: string;
  readonly secretKey?: string;
  readonly caFile?: string;
}

export function readMigrationVariables(
  env: NodeJS.ProcessEnv,
  from = readVariable(env, 'PILEUS_MIGRATE_FROM'),
): AskedMigration | undefined {
  if (from === undefined) return undefined;
  if (!/^[\w+.-]+:(\/\/|\d+\/?$)/.test(from)) return { from: resolve(from) };
  const url = URL.parse(from);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    throw refusal(
      "MinIO's address must have the form http://HOST:PORT. Give its root user in PILEUS_MIGRATE_ACCESS_KEY and PILEUS_MIGRATE_SECRET_KEY",
    );
  const accessKey = readVariable(env, 'PILEUS_MIGRATE_ACCESS_KEY');
  const secretKey = readVariable(env, 'PILEUS_MIGRATE_SECRET_KEY');
  if (accessKey !== undefined && secretKey !== undefined)
    return { from: url.origin, accessKey, secretKey };
  if (accessKey === undefined && secretKey === undefined) return { from: url.origin };
  throw refusal('Set both PILEUS_MIGRATE_ACCESS_KEY and PILEUS_MIGRATE_SECRET_KEY, or neither');
}

const refusal = (why: string) => new Failure('invalid', 'bad-environment', why);
