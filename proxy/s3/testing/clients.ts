/** Runs S3 clients against a test server, isolated from the user's configuration. */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { tryTool } from '#common/system/tools';
import { installPythonPackages } from '#common/testing/program-cache';
import { preloadedClient } from '../../../common/testing/python-programs.ts';
import { blueKey, redKey, type S3TestServer } from './s3-test-server.ts';

export interface ClientResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export function programs(name: string): string[] {
  const folders = (process.env.PATH ?? '').split(':');
  const found = folders
    .map((folder) => path.join(folder, name))
    .filter((file) => fs.existsSync(file));
  return [...new Map(found.map((file) => [fs.realpathSync(file), file])).values()];
}

/** A Python with a current boto3. Debian's has no conditional writes and no default checksums. */
export async function pythonWithBoto3(): Promise<string> {
  const packages = ['boto3==1.43.11', 'botocore==1.43.11', 'requests==2.34.2'];
  return path.join(await installPythonPackages(packages), 'bin/python');
}

export function clientEnvironment(world: S3TestServer): NodeJS.ProcessEnv {
  const {
    AWS_CA_BUNDLE: _bundle,
    AWS_PROFILE: _profile,
    AWS_ENDPOINT_URL: _endpoint,
    ...rest
  } = process.env;
  return {
    ...rest,
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_ACCESS_KEY_ID: blueKey.accessKey,
    AWS_SECRET_ACCESS_KEY: blueKey.secret,
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    BOTO_CONFIG: '/dev/null',
    S3_ENDPOINT: world.endpoint,
    ALT_ACCESS_KEY: redKey.accessKey,
    ALT_SECRET_KEY: redKey.secret,
    MAIN_ID: blueKey.project,
    ALT_ID: redKey.project,
    PYTHONDONTWRITEBYTECODE: '1',
    BASE_DOMAIN: 's3.test',
    RCLONE_CONFIG: '/dev/null',
    RCLONE_CONFIG_P_TYPE: 's3',
    RCLONE_CONFIG_P_PROVIDER: 'Other',
    RCLONE_CONFIG_P_ENDPOINT: world.endpoint,
    RCLONE_CONFIG_P_ACCESS_KEY_ID: blueKey.accessKey,
    RCLONE_CONFIG_P_SECRET_ACCESS_KEY: blueKey.secret,
  };
}

/** A nonzero exit status is returned, not thrown. */
export async function run(
  world: S3TestServer,
  command: readonly [string, ...string[]],
  options: { readonly cwd?: string; readonly timeoutMs?: number } = {},
): Promise<ClientResult> {
  const [name, ...args] = command;
  const program = await preloadedClient(name);
  const { cwd, timeoutMs = 540_000 } = options;
  // The locale stays the user's, because clients decode file names by it.
  const env = { LC_ALL: undefined, ...clientEnvironment(world) };
  const limits = { timeoutMs, outputBytesMax: 8 * 1024 * 1024 };
  const { status, stdout, stderr } = await tryTool([program, ...args], { env, cwd, ...limits });
  return { code: status ?? 255, out: stdout, err: stderr };
}

export function tree(folder: string): Record<string, string> {
  const files: Record<string, string> = {};
  for (const entry of fs.readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = path.join(entry.parentPath, entry.name);
    files[path.relative(folder, file)] = fs.readFileSync(file).toString('base64');
  }
  return files;
}
