/** A client of the public volume and export APIs, for the CSI driver and `pileus volume`. */
import Type, { type Static, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import type { Clock } from '../clock.ts';
import { Failure, isFailure } from '../failure.ts';
import { type ExportAddress, uriSeenFrom } from '../mounts/export-address.ts';
import { pollUntil } from '../time/poll.ts';

/** A login to one project. A path begins with the type of a service in the catalog. */
export interface ApiSession {
  readonly credentials: { readonly identityUrl: string; readonly region?: string | undefined };
  readonly user: { readonly id: string };
  send(method: 'POST' | 'PUT' | 'DELETE', path: string, body?: object): Promise<unknown>;
  get<T extends TSchema>(path: string, key: string, schema: T): Promise<Static<T>>;
  list<T extends TSchema>(path: string, key: string, schema: T): Promise<Static<T>[]>;
}

/**
 * This API version can extend a volume that is in use. A member that has failed may never answer.
 */
export const sessionOptions = {
  headers: { 'openstack-api-version': 'volume 3.42' },
  responseMs: 60_000,
} as const;

export const gib = 2 ** 30;

const text = Type.String();
const common = {
  id: text,
  name: Type.Union([text, Type.Null()]),
  status: text,
  size: Type.Number(),
  created_at: text,
  metadata: Type.Record(text, text),
};

const schemas = {
  volume: Type.Object({
    ...common,
    encrypted: Type.Boolean(),
    'pileus:restorable_until': Type.Optional(text),
    multiattach: Type.Boolean(),
    'os-vol-tenant-attr:tenant_id': text,
  }),
  snapshot: Type.Object({
    ...common,
    volume_id: text,
    'pileus:scheduled': Type.Optional(Type.Boolean()),
  }),
};

const advice = {
  snippets: Type.Object({ libvirt: text, qemu: text }),
  warning: Type.Optional(text),
};

const volumeExport = Type.Object({
  id: text,
  name: text,
  status: text,
  protocol: text,
  tls: Type.Boolean(),
  read_only: Type.Boolean(),
  snapshot_id: Type.Optional(text),
  created_at: text,
  problem: Type.Optional(text),
  connection: Type.Union([
    Type.Null(),
    Type.Object({
      protocol: Type.Literal('iscsi'),
      uri: text,
      portal: text,
      target: text,
      lun: Type.Number(),
      username: text,
      password: text,
      ...advice,
    }),
    Type.Object({
      protocol: Type.Literal('nbd'),
      uri: text,
      addresses: Type.Optional(Type.Array(text)),
      export_name: text,
      psk_identity: text,
      psk_key: text,
      ...advice,
    }),
  ]),
});

const holder = Type.Object({
  attachment: text,
  host: text,
  kind: Type.Union([Type.Literal('taken'), Type.Literal('export'), Type.Literal('server')]),
  generation: Type.Number(),
  since: Type.Union([text, Type.Null()]),
  connected: Type.Boolean(),
});
const holding = Type.Object({ holders: Type.Array(holder), fenced: Type.Array(text) });

export interface Take {
  /** The host's name, which is only shown to people. */
  readonly host?: string;
  /** Whether the request displaces another holder. `idle`: only a holder without a connection. */
  readonly force?: boolean | 'idle';
  /** Joins the holder with this export as a second writer. */
  readonly beside?: string;
}

type Kind = keyof typeof schemas;
type Resource<K extends Kind> = Static<(typeof schemas)[K]>;
export type Volume = Resource<'volume'>;
export type Snapshot = Resource<'snapshot'>;
export type VolumeExport = Static<typeof volumeExport>;

const settleMs = 60_000;
/** The other statuses are those of an operation, which ends by itself. */
const restingStatus = /^(available|in-use|reserved|attaching|detaching|maintenance|error.*)$/;

/** Another text would be a different path of the API. */
export const isId = (id: string): boolean => /^[0-9a-f-]{32,36}$/.test(id);

export class VolumeApi {
  readonly session: () => Promise<ApiSession>;
  private readonly clock: Clock;

  constructor(session: () => Promise<ApiSession>, clock: Clock) {
    this.session = session;
    this.clock = clock;
  }

  /** A volume that is deleted, but still restorable, is not found. */
  async find<K extends Kind>(kind: K, id: string): Promise<Resource<K> | undefined> {
    if (!isId(id)) return undefined;
    const session = await this.session();
    const found = await ifFound(session.get(`volumev3/${kind}s/${id}`, kind, schemas[kind]));
    return Object(found).status === 'deleted' ? undefined : found;
  }

  /** Undefined unless the volume is deleted, but still restorable. */
  async findDeleted(id: string): Promise<Volume | undefined> {
    const session = await this.session();
    const found = await ifFound(session.get(`volumev3/volumes/${id}`, 'volume', schemas.volume));
    return found?.status === 'deleted' ? found : undefined;
  }

  /** Waits for the resource's operation to end. Undefined if the resource is gone. */
  async findSettled<K extends Kind>(kind: K, id: string): Promise<Resource<K> | undefined> {
    let status = '';
    const polling = { clock: this.clock, everyMs: 100, limitMs: settleMs };
    const settled = await pollUntil(polling, async () => {
      const found = await this.find(kind, id);
      status = Object(found).status;
      return (found === undefined || restingStatus.test(status)) && { found };
    });
    if (settled !== undefined) return settled.found;
    throw new Failure('busy', 'operation-running', `The ${kind} ${id} is ${status}. Try again`);
  }

  async getSettled<K extends Kind>(kind: K, id: string): Promise<Resource<K>> {
    const found = await this.findSettled(kind, id);
    if (found !== undefined) return found;
    const message = `The project has no ${kind} ${id}. Check the ID and the openrc`;
    throw new Failure('missing', 'not-found', message);
  }

  async list<K extends Kind>(kind: K, filter: Record<string, string>): Promise<Resource<K>[]> {
    const path = `volumev3/${kind}s/detail?${new URLSearchParams(filter)}`;
    return await (await this.session()).list(path, `${kind}s`, schemas[kind]);
  }

  /** Returns the ID of the resource with this name. The server refuses to create a second one. */
  async ensureNamed(kind: Kind, name: string, body: () => Promise<object>) {
    const findId = async () => (await this.list(kind, { name: name.trim() })).at(-1)?.id;
    const present = await findId();
    if (present !== undefined) return { id: present, isNew: false };
    const reply = await this.send('POST', `${kind}s`, await body()).catch((error: unknown) => {
      // The request of a driver that was killed has arrived late.
      if (!isFailure(error, 'conflict')) throw error;
      throw new Failure('busy', 'name-taken', error.message, { cause: error });
    });
    return { id: String(Object(reply)[kind].id), isNew: true };
  }

  async delete(kind: Kind, id: string): Promise<void> {
    await ifFound(this.send('DELETE', `${kind}s/${id}`));
    if ((await this.findSettled(kind, id)) !== undefined)
      throw operationFailed(`The ${kind} ${id} could not be deleted`);
  }

  /** Sets a flag in a volume's metadata. */
  async mark(id: string, key: string, value = 'true'): Promise<void> {
    await this.send('POST', `volumes/${id}/metadata`, { metadata: { [key]: value } });
  }

  /** `keep` is a text such as `hourly=24`, or `none`. */
  async setSchedule(id: string, keep: string): Promise<void> {
    await this.send('PUT', `volumes/${id}/snapshot-schedule`, { schedule: { keep } });
  }

  async exportsOf(volumeId: string): Promise<VolumeExport[]> {
    const path = `volumev3/volumes/${volumeId}/exports`;
    return await (await this.session()).list(path, 'exports', volumeExport);
  }

  async findExport(volumeId: string, idOrName: string): Promise<VolumeExport | undefined> {
    return await ifFound(
      this.get(`volumes/${volumeId}/exports/${idOrName}`, 'export', volumeExport),
    );
  }

  /** A repetition with the same name and options returns the same export. */
  async ensureExport(volumeId: string, fields: object): Promise<VolumeExport> {
    const reply = await this.send('POST', `volumes/${volumeId}/exports`, { export: fields });
    return Value.Parse(volumeExport, Object(reply).export);
  }

  /** For a link on this machine. */
  async addressOf({ name, connection, problem }: VolumeExport): Promise<ExportAddress> {
    if (connection?.protocol !== 'nbd') {
      const message = `The export ${name} has no NBD address: ${problem ?? 'it is being changed. Try again'}`;
      throw new Failure('conflict', 'export-unreachable', message);
    }
    const { uri, psk_identity, psk_key, addresses } = connection;
    const { identityUrl } = (await this.session()).credentials;
    return { uri: uriSeenFrom(identityUrl, uri), psk: `${psk_identity}:${psk_key}`, addresses };
  }

  /** Returns the export with a new secret. Its earlier secrets never open the volume again. */
  async take(volumeId: string, name: string, take: Take): Promise<VolumeExport> {
    const reply = await this.send('POST', `volumes/${volumeId}/exports/${name}/take`, { take });
    return Value.Parse(volumeExport, Object(reply).export);
  }

  /** With `generation`, only that take is ended. */
  async release(volumeId: string, name: string, generation?: number): Promise<void> {
    const path = `volumes/${volumeId}/exports/${name}/release`;
    await ifFound(this.send('POST', path, { release: { generation } }));
  }

  /** Who may write the volume, and the plain exports that may not write it. */
  holdingOf(volumeId: string): Promise<Static<typeof holding>> {
    return this.get(`volumes/${volumeId}/holders`, '', holding);
  }

  async holdersOf(volumeId: string): Promise<Static<typeof holder>[]> {
    return (await this.holdingOf(volumeId)).holders;
  }

  /** When this returns, the export's clients can write no more. */
  async deleteExport(volumeId: string, idOrName: string): Promise<void> {
    await ifFound(this.send('DELETE', `volumes/${volumeId}/exports/${idOrName}`));
  }

  async get<T extends TSchema>(path: string, key: string, schema: T): Promise<Static<T>> {
    return await (await this.session()).get(`volumev3/${path}`, key, schema);
  }

  async send(method: 'POST' | 'PUT' | 'DELETE', path: string, body?: object): Promise<unknown> {
    return await (await this.session()).send(method, `volumev3/${path}`, body);
  }
}

export const operationFailed = (what: string) =>
  new Failure(
    'corrupt',
    'operation-failed',
    `${what}. For the cause, run: openstack --os-volume-api-version 3.5 volume message list`,
  );

export async function ifFound<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isFailure(error) && error.code === 'http-404') return undefined;
    throw error;
  }
}
