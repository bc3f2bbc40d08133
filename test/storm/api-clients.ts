/** Clients of the control plane at the shared address: logins, and a Cinder volume's metadata. */
import { loginBody } from '../support/login-body.ts';
import { type Call, isSuccess, type Reply, type Route, requireSuccess } from './route.ts';
import type { Attempt, Workload } from './workload.ts';

const everyMs = 2_000;
const hedgeMs = 2_000;
const metadataKeys = ['a', 'b', 'c', 'd'];
const json = { 'content-type': 'application/json' };

export class ApiClients {
  token = '';
  /** The Swift account of the administrator's project. */
  account = '';
  private readonly workload: Workload;
  private readonly route: Route;
  private volume = '';
  private operations = 0;
  private values = 0;

  constructor(workload: Workload) {
    this.workload = workload;
    this.route = workload.parts.shared;
  }

  async prepare(prefix: string): Promise<void> {
    const login = requireSuccess(await this.logIn(), 'log in');
    this.account = `AUTH_${JSON.parse(String(login.body)).token.project.id}`;
    const body = JSON.stringify({ volume: { name: `${prefix}-cinder`, size: 1 } });
    const created = await this.cinder({ method: 'POST', path: '/volumes', body });
    this.volume = JSON.parse(String(requireSuccess(created, 'create a volume').body)).volume.id;
  }

  start(): void {
    const { via } = this.route;
    const logIn = async () => {
      const reply = await this.logIn();
      return isSuccess(reply) ? undefined : reply.summary;
    };
    this.workload.startClient({
      everyMs,
      hedgeMs,
      label: { service: 'login', via },
      nextOperation: () => logIn,
    });
    this.workload.startClient({
      everyMs: everyMs / 2,
      hedgeMs,
      label: { service: 'cinder', via },
      nextOperation: () => (++this.operations % 2 === 0 ? () => this.read() : () => this.write()),
    });
  }

  /** Also deletes the volume, which counts against the project's quota. */
  async readBack(): Promise<void> {
    await this.workload.readBack(`The metadata of the volume ${this.volume}`, () => this.read());
    await this.cinder({ method: 'DELETE', path: `/volumes/${this.volume}` });
  }

  private async logIn(): Promise<Reply> {
    const body = loginBody(this.workload.parts.info.admin);
    const call = { method: 'POST', path: '/auth/tokens', headers: json, body };
    const reply = await this.route.send('identity', call);
    if (isSuccess(reply)) this.token = String(reply.headers['x-subject-token']);
    return reply;
  }

  private async write(): ReturnType<Attempt> {
    const [name, value] = [this.workload.pick(metadataKeys), String(++this.values)];
    const body = JSON.stringify({ metadata: { [name]: value } });
    const { reply } = await this.workload.write(
      { via: this.route.via, key: `cinder/${name}`, value },
      () => this.cinder({ method: 'POST', path: `/volumes/${this.volume}/metadata`, body }),
    );
    return isSuccess(reply) ? undefined : reply.summary;
  }

  private read(): ReturnType<Attempt> {
    const send = () => this.cinder({ method: 'GET', path: `/volumes/${this.volume}/metadata` });
    return this.workload.read(this.route.via, send, ({ status, body }) => {
      if (status !== 200) return undefined;
      const { metadata } = JSON.parse(String(body));
      const entries = metadataKeys.map((name) => [`cinder/${name}`, metadata[name] ?? null]);
      return Object.fromEntries(entries);
    });
  }

  private cinder(call: Call): Promise<Reply> {
    return this.route.send('volume', { ...call, headers: { ...json, 'x-auth-token': this.token } });
  }
}
