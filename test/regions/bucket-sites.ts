/** Three joined regions with the policies `pair` (paris, oslo) and `all`, and their S3 clients. */
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import type { TestMachine } from '../support/machines/test-machine.ts';
import type { TestMachines } from '../support/machines/test-machines.ts';
import { S3Client, type S3ClientResponse, type S3Keys } from '../support/s3-client.ts';
import { joinCloud, regionsAt, startCloud } from './joined-clouds.ts';

type Request = [
  method: string,
  path: string,
  body?: Buffer | string,
  headers?: Record<string, string>,
];

export const texts = ({ body }: S3ClientResponse, name: string): string[] =>
  [...String(body).matchAll(new RegExp(`<${name}>([^<]*)<`, 'g'))].map(([, text = '']) => text);

export class Site {
  readonly name: string;
  readonly machine: TestMachine;
  private readonly connect: () => S3Client;
  private client: S3Client;

  constructor(name: string, machine: TestMachine, endpoint: string, keys: S3Keys) {
    this.name = name;
    this.machine = machine;
    // With a connection for each request, a fast machine runs out of local ports.
    this.connect = () => new S3Client(endpoint, keys, { pooled: true });
    this.client = this.connect();
  }

  ask(...[method, path, body, headers = {}]: Request): Promise<S3ClientResponse> {
    return this.client.send({ method, path, headers, ...(body === undefined ? {} : { body }) });
  }

  async ok(...request: Request): Promise<S3ClientResponse> {
    const answer = await this.ask(...request);
    if (answer.status < 300) return answer;
    throw new Error(`${this.name}: ${request[0]} ${request[1]}: ${answer.status} ${answer.body}`);
  }

  async create(bucket: string, policy: string, headers = {}): Promise<void> {
    const body = `<CreateBucketConfiguration><LocationConstraint>${policy}</LocationConstraint></CreateBucketConfiguration>`;
    await this.ok('PUT', `/${bucket}`, body, headers);
  }

  /** ETags by key. */
  async list(bucket: string): Promise<Map<string, string>> {
    const listed = new Map<string, string>();
    for (let marker: string | undefined = ''; marker !== undefined;) {
      const page = await this.ok('GET', `/${bucket}?marker=${marker}`);
      const [keys, etags] = [texts(page, 'Key'), texts(page, 'ETag')];
      for (const [at, key] of keys.entries())
        listed.set(key, etags[at]?.replace(/"|&quot;/g, '') ?? '');
      marker = keys.at(-1);
    }
    return listed;
  }

  /** `pileus region wait`, without the processor time of a command. */
  async wait(): Promise<void> {
    await call(dataFolder(this.machine.data), 'region-wait', { timeoutS: 600 });
  }

  async lagSeconds(peer: string): Promise<number | undefined> {
    return (await regionsAt(this.machine))[peer]?.replication?.lag_seconds;
  }

  async crash(): Promise<void> {
    await this.machine.powerOff();
    this.client.close();
    this.client = this.connect();
    await this.machine.boot();
  }
}

export async function joinSites(machines: TestMachines): Promise<[Site, Site, Site]> {
  const [paris, oslo, rome] = [machines.get('m1'), machines.get('m2'), machines.get('m3')];
  await Promise.all(machines.all.map((machine) => startCloud(machine, 'storage')));
  await joinCloud(paris, oslo, ['paris', 'oslo']);
  await joinCloud(paris, rome, ['paris', 'rome']);
  await paris.pileus(['policy', 'add', 'pair', '--regions', 'paris,oslo']);
  await paris.pileus(['policy', 'add', 'all', '--regions', 'paris,oslo,rome']);
  const { s3 } = await paris.info();
  const siteOf = async (name: string, machine: TestMachine) =>
    new Site(name, machine, (await machine.info()).endpoints.s3, s3);
  return [await siteOf('paris', paris), await siteOf('oslo', oslo), await siteOf('rome', rome)];
}
