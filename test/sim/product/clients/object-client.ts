/** One application, which speaks S3 or Swift to any member. */
import aws4 from 'aws4';
import type { Random } from '#common';
import { portOf } from '#membership/ports';
import { between, pick } from '../draws.ts';
import { portBase } from '../machine/host.ts';
import type { World } from '../world.ts';
import { HttpClient, type Request, type Response } from './http.ts';

export interface Account {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly user: string;
  readonly password: string;
  swift?: { readonly token: string; readonly path: string } | undefined;
}

export interface Listed {
  readonly key: string;
  readonly versionId: string;
  readonly isMarker: boolean;
  readonly size: number;
}

export const isOk = ({ status, isCut, body }: Response): boolean =>
  status >= 200 && status < 300 && !isCut && !body.subarray(0, 200).includes('<Error>');

export const tagOf = (xml: Buffer | string, tag: string): string | undefined =>
  new RegExp(`<${tag}>([^<]*)</${tag}>`).exec(String(xml))?.[1];

export const describe = ({ status, isCut, body }: Response): string =>
  `${status}${isCut ? `, cut after ${body.length} bytes` : ` ${tagOf(body.subarray(0, 999), 'Message') ?? body.subarray(0, 100)}`}`;

export class ObjectClient {
  readonly random: Random;
  readonly account: Account;
  private readonly world: World;
  private readonly http: HttpClient;

  constructor(world: World, account: Account) {
    this.world = world;
    this.account = account;
    this.random = world.randomFor('client');
    this.http = new HttpClient(world, world.net);
  }

  /** Most objects are small, and some span several blobs where those are small too. */
  drawSize(): number {
    const most = pick(this.random, [4e3, 4e3, 4e3, 4e3, 6e4, 2e5, 2e5, 2e5, 2e5, 2e6]);
    return Math.round(between(this.random, most / 4, most));
  }

  s3(request: Request): Promise<Response> {
    const to = this.drawAddress('s3');
    const { accessKey: accessKeyId, secretKey: secretAccessKey } = this.account;
    const date = new Date(this.world.time.nowUs() / 1000).toISOString();
    const headers = {
      ...request.headers,
      'X-Amz-Date': date.replace(/[-:]|\.\d+/g, ''),
      'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD',
    };
    const { method, path } = request;
    const unsigned = { host: `${to.host}:${to.port}`, service: 's3', method, path, headers };
    const signed = aws4.sign(unsigned, { accessKeyId, secretAccessKey });
    return this.send(to, { ...request, headers: signed.headers as Record<string, string> });
  }

  /** Logs in when the token has expired. */
  async swift(request: Request): Promise<Response> {
    const { account } = this;
    const to = this.drawAddress('swift');
    if (account.swift !== undefined) {
      const headers = { ...request.headers, 'X-Auth-Token': account.swift.token };
      const path = account.swift.path + request.path;
      const response = await this.send(to, { ...request, path, headers });
      if (response.status !== 401) return response;
    }
    const headers = { 'X-Auth-User': account.user, 'X-Auth-Key': account.password };
    const login = await this.send(to, { method: 'GET', path: '/auth/v1.0', headers });
    if (!isOk(login)) return login;
    const { 'x-auth-token': token, 'x-storage-url': url } = login.headers;
    account.swift = { token: String(token), path: new URL(String(url)).pathname };
    const authorized = { ...request.headers, 'X-Auth-Token': String(token) };
    return this.send(to, {
      ...request,
      path: account.swift.path + request.path,
      headers: authorized,
    });
  }

  /** Through either protocol, for requests that mean the same in both. */
  either(request: Request): Promise<Response> {
    const isSwift = this.world.blueprint.features.has('swift') && this.random.below(3) === 0;
    return isSwift ? this.swift(request) : this.s3(request);
  }

  /** Repeats a request until a member answers it, as SDKs do. */
  async insist(request: Request): Promise<Response> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.s3(request);
      const isAnswered = !response.isCut && response.status < 500;
      if (isAnswered || attempt === 8) return response;
      await this.world.time.sleep(100 * 2 ** attempt);
    }
  }

  /** Returns the last response. Only a completion can have made the object visible. */
  async upload(path: string, bytes: Buffer): Promise<Response & { mayExist: boolean }> {
    const { partBytesMin } = this.world.blueprint.settings.proxy;
    const begun = await this.s3({ method: 'POST', path: `${path}?uploads` });
    if (!isOk(begun)) return { ...begun, mayExist: false };
    const ofUpload = `${path}?uploadId=${tagOf(begun.body, 'UploadId')}`;
    const partBytes = Math.max(partBytesMin, Math.ceil(bytes.length / 3));
    let parts = '';
    for (let number = 1; (number - 1) * partBytes < bytes.length; number++) {
      const body = bytes.subarray((number - 1) * partBytes, number * partBytes);
      const part = await this.s3({ method: 'PUT', path: `${ofUpload}&partNumber=${number}`, body });
      if (!isOk(part)) return { ...part, mayExist: false };
      parts += `<Part><PartNumber>${number}</PartNumber><ETag>${part.headers.etag}</ETag></Part>`;
    }
    const body = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
    const completed = await this.s3({ method: 'POST', path: ofUpload, body });
    if (!isOk(completed) && this.random.below(2) === 0)
      await this.s3({ method: 'DELETE', path: ofUpload });
    return { ...completed, mayExist: true };
  }

  /** All versions and delete markers. It is for a healthy cloud, which must answer. */
  async list(bucket: string): Promise<Listed[]> {
    const listed: Listed[] = [];
    for (let after = ''; ;) {
      const page = await this.insist({
        method: 'GET',
        path: `/${bucket}?versions&max-keys=97${after}`,
      });
      if (!isOk(page)) {
        this.world.report('availability', `${bucket} cannot be listed: ${describe(page)}`);
        return listed;
      }
      const text = String(page.body);
      for (const [entry, kind] of text.matchAll(/<(Version|DeleteMarker)>.*?<\/\1>/gs)) {
        const [key = '', versionId = '', size] = ['Key', 'VersionId', 'Size'].map((tag) =>
          tagOf(entry, tag),
        );
        listed.push({ key, versionId, isMarker: kind !== 'Version', size: Number(size ?? 0) });
      }
      if (tagOf(text, 'IsTruncated') !== 'true') return listed;
      const [key = '', version = ''] = ['NextKeyMarker', 'NextVersionIdMarker'].map((tag) =>
        tagOf(text, tag),
      );
      after = `&key-marker=${encodeURIComponent(key)}&version-id-marker=${version}`;
    }
  }

  /** Aborts the uploads, and deletes all versions. Returns the paths of those that a lock keeps. */
  async empty(bucket: string): Promise<string[]> {
    const { body } = await this.insist({ method: 'GET', path: `/${bucket}?uploads` });
    for (const [upload] of String(body).matchAll(/<Upload>.*?<\/Upload>/gs)) {
      const path = `/${bucket}/${tagOf(upload, 'Key')}?uploadId=${tagOf(upload, 'UploadId')}`;
      await this.insist({ method: 'DELETE', path });
    }
    const headers = { 'X-Amz-Bypass-Governance-Retention': 'true' };
    const left: string[] = [];
    // A manifest goes before its segments.
    const rank = ({ key }: Listed) => Number(key.startsWith('segment/'));
    const listed = (await this.list(bucket)).sort((one, other) => rank(one) - rank(other));
    for (const { key, versionId } of listed) {
      const path = `/${bucket}/${encodeURI(key)}?versionId=${versionId}`;
      if (!isOk(await this.insist({ method: 'DELETE', path, headers }))) left.push(path);
    }
    return left;
  }

  close(): void {
    this.http.close();
  }

  /** A load balancer prefers the members that run. */
  private drawAddress(service: 's3' | 'swift') {
    const { running, hosts } = this.world;
    const { address: host } = pick(this.random, running.length > 0 ? running : hosts);
    return { host, port: portOf(portBase, service) };
  }

  private async send(to: { host: string; port: number }, request: Request): Promise<Response> {
    const { world } = this;
    const startMs = world.nowMs;
    const response = await this.http.send(to, request);
    const { status, isCut, wasReused } = response;
    const what = `${request.method} ${request.path} at ${to.host}: ${isOk(response) ? status : describe(response)}`;
    world.count('operations');
    world.note(what);
    if (world.calmSinceMs > startMs || (status === 0 && wasReused)) return response;
    // Concurrent changes of one key may exhaust their attempts.
    const mayFail =
      status === 507 || (request.method !== 'GET' && request.path.includes('/shared-'));
    const isRefused =
      (status === 0 || status >= 500) && !mayFail && world.blueprint.hasDefaultLimits;
    if (isRefused || (status === 200 && isCut && request.method === 'GET'))
      world.report('availability', `without any fault, ${what}`);
    return response;
  }
}
