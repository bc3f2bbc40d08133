/** A server with MinIO's command line: MinIO itself, or `pileus server`. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { systemRandom } from '#common';
import { until } from '#common/testing/until';
import { encryptBody } from '../../proxy/s3/minio/admin/encrypted-body.ts';
import { freePortBase, launcher } from './cloud.ts';
import { S3Client, type S3Keys } from './s3-client.ts';

export const rootKeys = { access_key: 'shop', secret_key: 'root#secret of/shop' };
export const rootVariables = {
  MINIO_ROOT_USER: rootKeys.access_key,
  MINIO_ROOT_PASSWORD: rootKeys.secret_key,
};

export class MinioServer {
  readonly url: string;
  readonly folder: string;
  readonly s3: S3Client;
  output = '';
  private readonly program: string;
  private readonly portBase: number;
  private child: ChildProcess | undefined;
  private exited: Promise<unknown> = Promise.resolve();

  private constructor(program: string, folder: string, portBase: number, host: string) {
    this.program = program;
    this.folder = folder;
    this.portBase = portBase;
    this.url = `http://${host}:${portBase + 14}`;
    this.s3 = this.client(rootKeys);
  }

  static async create(
    folder: string,
    program = launcher,
    host = '127.0.0.1',
  ): Promise<MinioServer> {
    return new MinioServer(program, folder, await freePortBase(), host);
  }

  client(keys: S3Keys): S3Client {
    return new S3Client(this.url, keys, { pooled: keys === rootKeys });
  }

  /** Returns the exit status if it does not start. */
  async tryStart(variables: NodeJS.ProcessEnv = rootVariables): Promise<number | undefined> {
    const { portBase } = this;
    const env = {
      ...{ PATH: process.env.PATH, HOME: `${this.folder}.home`, ...variables },
      ...(this.program === launcher
        ? {
            PILEUS_PORT_BASE: String(portBase),
            PILEUS_CLOUD_PART_POWER: '6',
            PILEUS_IDENTITY_PASSWORD_COST_LOG2: '10',
          }
        : {
            MINIO_UPDATE: 'off',
            MINIO_BROWSER: 'off',
            MINIO_CI_CD: 'on',
            MINIO_SCANNER_SPEED: 'fastest',
          }),
    };
    const address = ['--address', new URL(this.url).host];
    const child = spawn(this.program, ['server', this.folder, ...address], { env, detached: true });
    [this.child, this.exited, this.output] = [child, once(child, 'close'), ''];
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (this.output += text));
    await until(() => child.exitCode !== null || /Pileus is up|^Docs: /m.test(this.output));
    if (child.exitCode === null) return undefined;
    await this.exited;
    return child.exitCode;
  }

  async start(variables?: NodeJS.ProcessEnv): Promise<void> {
    const status = await this.tryStart(variables);
    if (status !== undefined) throw new Error(`The server exited with ${status}: ${this.output}`);
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    const { child } = this;
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    process.kill(signal === 'SIGKILL' ? -child.pid : child.pid, signal);
    await this.exited;
  }

  /** The processor time and the peak resident memory of its running processes. */
  usage(): { readonly seconds: number; readonly peakMiB: number } {
    const script = `for p in $(pgrep -g ${this.child?.pid}); do cat /proc/$p/stat /proc/$p/status; done; :`;
    const text = execFileSync('sh', ['-c', script], { encoding: 'utf8', stdio: 'pipe' });
    const sum = (pattern: RegExp) =>
      [...text.matchAll(pattern)]
        .flatMap((match) => match.slice(1))
        .reduce((all, one) => all + Number(one), 0);
    return {
      seconds: sum(/^\d+ \(.*\)(?: \S+){11} (\d+) (\d+)/gm) / 100,
      peakMiB: Math.round(sum(/^VmHWM:\s*(\d+)/gm) / 1_024),
    };
  }

  /** As the root user. Throws unless the request succeeds. */
  async must(method: string, path: string, body: Buffer | string = '', more = {}) {
    const md5 = createHash('md5').update(body).digest('base64');
    const headers = { ...(body.length > 0 && { 'content-md5': md5 }), ...more };
    const answer = await this.s3.send({ method, path, headers, body });
    if (answer.status < 300) return answer;
    throw new Error(`${method} ${path}: ${answer.status} ${answer.body}`);
  }

  async admin(target: string, json: object | undefined = undefined, { encrypts = false } = {}) {
    const plain = Buffer.from(JSON.stringify(json) ?? '');
    const body = encrypts
      ? await encryptBody(plain, rootKeys.secret_key, systemRandom, 'pbkdf2Aes')
      : plain;
    const method = target.startsWith('update-service-account') ? 'POST' : 'PUT';
    await this.must(method, `/minio/admin/v3/${target}`, body);
  }
}
