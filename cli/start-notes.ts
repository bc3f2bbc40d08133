/** The notes of `up` about options that apply only to the first start. */
import * as fs from 'node:fs';
import { isFailure } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { DataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { FirstStartConfig } from '#server/control-plane/first-start';
import { call } from '#server/operator/client';
import { minioVariablesIn } from './minio/variables.ts';

export interface FirstStartOptions extends FirstStartConfig {
  readonly replicas: number | undefined;
}

/** A line for each option that was ignored, because this was not the cloud's first start. */
export async function ignoredOptions(
  folder: DataFolder,
  { admin: chosen, buckets, isEveryStart, replicas }: FirstStartOptions,
  cloud: { readonly info: CloudInfo; readonly status: CloudStatus },
): Promise<string[]> {
  const { s3, admin } = cloud.info;
  const lines: string[] = [];
  const differs = (...pairs: (readonly [string | undefined, string])[]) =>
    !isEveryStart && pairs.some(([given, present]) => given !== undefined && given !== present);
  if (differs([chosen.username, admin.username], [chosen.password, admin.password]))
    lines.push(
      `PILEUS_ADMIN_USER and PILEUS_ADMIN_PASSWORD apply only to the first start, and differ from this cloud's login. To apply them, start with PILEUS_EVERY_START=yes.`,
    );
  if (differs([chosen.accessKey, s3.access_key], [chosen.secretKey, s3.secret_key]))
    lines.push(
      `PILEUS_ACCESS_KEY and PILEUS_SECRET_KEY apply only to the first start, and differ from this cloud's key. Its key is unchanged: see ${folder.path('openrc')}, or start with an empty data folder.`,
    );
  const missing = await missingBuckets(folder, buckets);
  if (missing.length > 0)
    lines.push(
      `${isEveryStart ? '' : 'PILEUS_BUCKETS applies only to the first start. '}These buckets do not exist and were not created: ${missing.join(', ')}. Create them with an S3 client.`,
    );
  if (replicas !== undefined && replicas !== cloud.status.replicas)
    lines.push(
      `--replicas applies only to the first start, and this cloud keeps ${cloud.status.replicas}. To change that: ${commandName} ring apply --replicas ${replicas} --wait --data ${shellWord(folder.root)}`,
    );
  return lines;
}

/** A line for each variable that will not do what its author means. No line quotes a value. */
export function environmentWarnings(env: NodeJS.ProcessEnv): string[] {
  const isQuoted = (name: string) => /^(["']).*\1$/s.test(env[name] ?? '');
  const quoted = Object.keys(env).filter((name) => name.startsWith('PILEUS_') && isQuoted(name));
  const minio = minioVariablesIn(env);
  return [
    ...quoted.map(
      (name) =>
        `The value of ${name} is in quotes, which count as part of it. Docker's --env-file does not remove them.`,
    ),
    ...(minio.length === 0
      ? []
      : [
          `${minio.join(', ')}: up ignores MinIO's variables. To use them, run ${commandName} server.`,
        ]),
  ];
}

/** The warnings that a detached cloud has printed about its environment. */
export function warningsOfStart(folder: DataFolder): string[] {
  const output = fs.readFileSync(folder.path('log', 'start.log'), 'utf8');
  return output.match(/(?<=^warning: )(The variable|PILEUS_\w+:|\w+\.\w+[: ]).*/gm) ?? [];
}

async function missingBuckets(folder: DataFolder, names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  try {
    return await call(folder, 'missing-buckets', { names });
  } catch (error) {
    // A cloud whose devices cannot be read must still start; `status` reports them.
    if (isFailure(error, 'unreachable') || isFailure(error, 'busy')) return [];
    throw error;
  }
}
