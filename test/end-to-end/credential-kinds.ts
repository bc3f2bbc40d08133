/** Creates and tries a credential of each kind, through the APIs that its users call. */
import { createHmac } from 'node:crypto';
import { isFailure } from '#common';
import type { CredentialKind } from '#common/credentials';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import type { CloudInfo } from '../support/cloud.ts';
import { amazonS3 } from './amazon-sdk.ts';
import type { Keys } from './iam-client.ts';

export interface Login {
  readonly token: string;
  readonly userId: string;
  readonly projectId: string;
}

export interface Made {
  /** As `pileus access list` shows it. */
  readonly id: string;
  works(): Promise<boolean>;
  /** A successful use consumes it. */
  readonly isSingleUse?: true;
  /** For an application credential: its login. */
  readonly identity?: object;
}

export const password = 'a long enough password';

export class CredentialMaker {
  private readonly info: CloudInfo;
  /** A user of another project, who accepts trusts and volumes. */
  private readonly outsider: Omit<Login, 'token'>;
  private count = 0;

  constructor(info: CloudInfo, outsider: Omit<Login, 'token'>) {
    this.info = info;
    this.outsider = outsider;
  }

  /** A new kind does not compile until it is here. */
  readonly kinds: Record<CredentialKind, (login: Login) => Promise<Made>> = {
    's3-key': async (login) => {
      const path = `/v3/users/${login.userId}/credentials/OS-EC2`;
      const { credential } = await this.must(login, 'POST', path, { tenant_id: login.projectId });
      return this.key({ access_key: credential.access, secret_key: credential.secret });
    },
    'iam-key': async (login) => {
      const UserName = this.name();
      const iam = (form: Record<string, string>) => this.iam(login, { UserName, ...form });
      await iam({ Action: 'CreateUser' });
      const PolicyArn = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';
      await iam({ Action: 'AttachUserPolicy', PolicyArn });
      const xml = await iam({ Action: 'CreateAccessKey' });
      const text = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(xml)?.[1] ?? xml;
      return this.key({ access_key: text('AccessKeyId'), secret_key: text('SecretAccessKey') });
    },
    'application-credential': async (login) => {
      const path = `/v3/users/${login.userId}/application_credentials`;
      const body = { application_credential: { name: this.name(), unrestricted: true } };
      const { id, secret } = (await this.must(login, 'POST', path, body)).application_credential;
      const identity = {
        methods: ['application_credential'],
        application_credential: { id, secret },
      };
      return { id, identity, works: async () => (await this.tokenOf({ identity })) !== null };
    },
    trust: async (login) => {
      const { trust } = await this.must(login, 'POST', '/v3/OS-TRUST/trusts', {
        trust: {
          ...{ trustor_user_id: login.userId, trustee_user_id: this.outsider.userId },
          ...{ project_id: login.projectId, impersonation: false, roles: [{ name: 'member' }] },
        },
      });
      const scope = { 'OS-TRUST:trust': { id: trust.id } };
      const auth = { identity: byPassword(this.outsider.userId), scope };
      return { id: trust.id, works: async () => (await this.tokenOf(auth)) !== null };
    },
    'temporary-url-key': async (login) => {
      const key = this.name();
      const { url, bucket } = await this.object(login, { 'x-container-meta-temp-url-key': key });
      return signedLink(`AUTH_${login.projectId}/${bucket}/temp-url-key`, url, key);
    },
    'share-link': async (login) => {
      const { url, bucket } = await this.object(login);
      const body = { object: 'a', expires_at: '2090-01-01T00:00:00Z' };
      const made = await this.must(login, 'POST', `/control/v1/buckets/${bucket}/links`, body);
      return link(made.link.id, `${url}?${made.link.query}`);
    },
    export: async (login) => {
      const { id, uri } = await this.export(login, {});
      const read = () => withNbd(uri, (disk) => disk.read(0, 512));
      const refused = (error: unknown) => (isFailure(error, 'bug') ? Promise.reject(error) : false);
      return { id, works: () => read().then(() => true, refused) };
    },
    'transfer-offer': async (login) => {
      const path = '/volume/v3/os-volume-transfer';
      const body = { transfer: { volume_id: await this.volume(login) } };
      const { id, auth_key } = (await this.must(login, 'POST', path, body)).transfer;
      const accept = async () =>
        this.send(await this.logIn(this.outsider), 'POST', `${path}/${id}/accept`, {
          accept: { auth_key },
        });
      return { id, isSingleUse: true, works: async () => (await accept()).ok };
    },
  };

  async logIn(user: Omit<Login, 'token'>, identity?: object): Promise<Login> {
    const scope = { project: { id: user.projectId } };
    const token = await this.tokenOf(
      identity ? { identity } : { identity: byPassword(user.userId), scope },
    );
    if (token === null) throw new Error(`${user.userId} cannot log in`);
    return { ...user, token };
  }

  send({ token }: Pick<Login, 'token'>, method: string, path: string, body?: object) {
    return fetch(this.info.endpoints.identity.replace(/\/v3$/, '') + path, {
      method,
      headers: { 'x-auth-token': token, 'content-type': 'application/json' },
      ...(body && { body: JSON.stringify(body) }),
    });
  }

  async must(...request: Parameters<CredentialMaker['send']>) {
    const answer = await this.send(...request);
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${request[1]} ${request[2]}: ${answer.status} ${text}`);
    return JSON.parse(text || '{}');
  }

  async iam({ token }: Login, form: Record<string, string>): Promise<string> {
    const [headers, body] = [{ 'x-auth-token': token }, new URLSearchParams(form)];
    return (await fetch(this.info.endpoints.s3, { method: 'POST', headers, body })).text();
  }

  /** An object named `a` in a new bucket. */
  async object({ token, projectId }: Login, ofBucket: Record<string, string> = {}) {
    const bucket = this.name();
    const url = `${this.info.endpoints.swift}/AUTH_${projectId}/${bucket}`;
    const headers = { 'x-auth-token': token };
    await fetch(url, { method: 'PUT', headers: { ...headers, ...ofBucket } });
    await fetch(`${url}/a`, { method: 'PUT', headers, body: 'content' });
    return { bucket, url: `${url}/a` };
  }

  async volume(login: Login): Promise<string> {
    const path = '/volume/v3/volumes';
    const { id } = (await this.must(login, 'POST', path, { volume: { size: 1 } })).volume;
    const show = () => this.must(login, 'GET', `${path}/${id}`);
    await until(show, ({ volume }) => volume.status === 'available');
    return id;
  }

  /** An export of a new volume. */
  async export(login: Login, spec: { name?: string; protocol?: 'iscsi' }) {
    const volume = await this.volume(login);
    const path = `/volume/v3/volumes/${volume}/exports`;
    const { id, connection } = (await this.must(login, 'POST', path, { export: spec })).export;
    return { volume, id: id as string, uri: connection.uri as string };
  }

  private name(): string {
    return `name-${++this.count}`;
  }

  private async tokenOf(auth: object): Promise<string | null> {
    const answer = await this.send({ token: '' }, 'POST', '/v3/auth/tokens', { auth });
    return answer.headers.get('x-subject-token');
  }

  private key(keys: Keys): Made {
    const list = () => amazonS3(this.info.endpoints.s3, keys).listBuckets({ MaxBuckets: 1 });
    const refused = (error: Error) => error.name !== 'InvalidAccessKeyId' && Promise.reject(error);
    return { id: keys.access_key, works: () => list().then(() => true, refused) };
  }
}

const byPassword = (id: string) => ({
  methods: ['password'],
  password: { user: { id, password } },
});

const link = (id: string, url: string): Made => ({
  id,
  works: async () => (await (await fetch(url)).text()) === 'content',
});

export function signedLink(id: string, url: string, key: string): Made {
  const signed = `GET\n4000000000\n${new URL(url).pathname}`;
  const signature = createHmac('sha256', key).update(signed).digest('hex');
  return link(id, `${url}?temp_url_sig=${signature}&temp_url_expires=4000000000`);
}
