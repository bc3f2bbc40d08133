/** The token and storage URL of a Swift source, from Keystone v3 or from v1 authentication. */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { sourceFailure } from '#objects';
import type { SourceSettings } from './import-sources.ts';
import type { SourceHttp, SourceResponse } from './source-http.ts';

export interface Login {
  readonly token: string;
  readonly storage: URL;
}

const Endpoint = Type.Object({
  interface: Type.String(),
  url: Type.String(),
  region: Type.Optional(Type.Unknown()),
});
const Service = Type.Object({ type: Type.String(), endpoints: Type.Array(Endpoint) });
const Issued = Type.Object({ token: Type.Object({ catalog: Type.Array(Service) }) });

export class SwiftSession {
  private readonly http: SourceHttp;
  private current: Promise<Login> | undefined;

  constructor(http: SourceHttp) {
    this.http = http;
  }

  /** Concurrent requests share one login, also after their token was `rejected`. */
  login(rejected?: Promise<Login>): Promise<Login> {
    if (this.current === undefined || this.current === rejected)
      this.current = this.authenticate().catch((error: unknown) => {
        this.current = undefined;
        throw error;
      });
    return this.current;
  }

  private async authenticate(): Promise<Login> {
    const { http } = this;
    const {
      authUrl = '',
      user = '',
      password = '',
      project,
      applicationCredentialId,
      region,
    } = http.settings;
    const { origin, pathname } = new URL(authUrl);
    if ((project ?? applicationCredentialId) === undefined) {
      const bytes = (text: string) => Buffer.from(text).toString('latin1');
      const headers = { 'x-auth-user': bytes(user), 'x-auth-key': bytes(password) };
      const response = await http.send({ origin, method: 'GET', path: pathname, headers });
      return this.loginOf(
        response,
        await http.document(response, () => response.headers['x-storage-url']),
      );
    }
    const response = await http.send({
      origin,
      method: 'POST',
      path: `${pathname.replace(/(\/v3)?\/?$/, '')}/v3/auth/tokens`,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ auth: keystoneAuth(http.settings) }),
    });
    const { token } = await http.document(response, (body) =>
      Value.Parse(Issued, JSON.parse(body.toString())),
    );
    const endpoint = token.catalog
      .flatMap(({ type, endpoints }) => (type === 'object-store' ? endpoints : []))
      .find(
        (each) => each.interface === 'public' && (region === undefined || each.region === region),
      );
    return this.loginOf(response, endpoint?.url);
  }

  private loginOf(response: SourceResponse, url = ''): Login {
    const token = response.headers['x-subject-token'] ?? response.headers['x-auth-token'];
    if (token === undefined) throw this.http.malformed(response);
    const storage = URL.parse(this.http.settings.storageUrl ?? url);
    if (storage !== null) return { token, storage };
    throw sourceFailure(
      `Import source ${this.http.name} has no object-store endpoint. Check its region, or set storageUrl`,
    );
  }
}

function keystoneAuth(settings: SourceSettings): object {
  const { applicationCredentialId: id, applicationCredentialSecret: secret } = settings;
  if (id !== undefined)
    return {
      identity: { methods: ['application_credential'], application_credential: { id, secret } },
    };
  const {
    user: name,
    password,
    project,
    userDomain = 'Default',
    projectDomain = userDomain,
  } = settings;
  return {
    identity: {
      methods: ['password'],
      password: { user: { name, password, domain: { name: userDomain } } },
    },
    scope: { project: { name: project, domain: { name: projectDomain } } },
  };
}
