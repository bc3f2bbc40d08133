/** What a row of `bench features` is, and the means that it has on one store. */
import { hash } from 'node:crypto';
import { inParallel } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import { bodyOf } from '../bodies.ts';
import { type HttpRequest, signerOf } from '../dialect.ts';
import type { BenchCloud } from '../scale/stores/bench-cloud.ts';
import { type S3Access, sessionAt } from '../transfers/clients.ts';
import { type Answer, type Call, Client, type Expected, lacks } from './client.ts';

export interface Store {
  readonly name: string;
  pids(): number[];
  readonly access?: S3Access;
  readonly pileus?: { readonly cloud: BenchCloud; readonly info: CloudInfo };
  /** Creates a volume, and returns its NBD address. */
  createVolume?(name: string, sizeBytes: number): Promise<string>;
  /** Creates a volume, and returns its iSCSI address. */
  createTarget?(name: string, sizeBytes: number): Promise<string>;
}

/** The sets of stores. Each starts when a row first needs it. */
export type Stage = 's3' | 'tls' | 'volumes' | 'iscsi' | 'commands' | 'openstack';

export interface Sizes {
  readonly sizes: readonly number[];
  readonly counts: readonly number[];
}

export interface Feature {
  /** `{size}` or `{count}` stands for the value. */
  readonly name: string;
  readonly stage?: Stage;
  /** The default is `--sizes` or `--counts`, as the name says. */
  readonly values?: (given: Sizes) => readonly number[];
  /** For a feature that has no other number of clients. */
  readonly clients?: number;
  /** Prepares one round, which is not measured. */
  prepare(trial: Trial, value: number, clients: number): Promise<Round>;
}

export interface Round {
  /** The clients share them. */
  readonly jobs: readonly (() => Promise<unknown>)[];
  /** The cost is divided by this. The default is the number of jobs. */
  readonly units?: number | undefined;
  /** Where the clients connect beforehand. */
  readonly origin?: string | undefined;
  /** Processor time that counts besides the store's. */
  ownMs?(): number;
  /** Runs after the measurement. */
  verify?(): Promise<unknown>;
}

export interface StoredObject {
  /** `/BUCKET/KEY`. */
  readonly path: string;
  readonly body: Buffer;
}

export interface Given extends Expected {
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** A text is XML, and gets the MD5 that some operations require. */
  readonly body?: Buffer | string | undefined;
  readonly isPresigned?: boolean;
  readonly isNewConnection?: boolean;
  /** Replaces the administrator's. */
  readonly keys?: Pick<S3Access, 'accessKey' | 'secretKey'>;
}

export interface Surroundings {
  readonly signal: AbortSignal;
  readonly folder: string;
  readonly programs: (name: string) => string;
}

export const kib = 1024;
export const mib = 1024 * kib;
const fillersMax = 16;
let serial = 0;

/** Valid for a bucket too. Later names sort later. */
export const newName = (): string => `n${`${++serial}`.padStart(7, '0')}`;

export const repeated = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

/** The requests of a round. Every client gets one, and small ones get enough to be timed. */
export const requestsFor = (sizeBytes: number, clients: number): number =>
  Math.max(clients, Math.min(48, Math.ceil((8 * mib) / sizeBytes)));

export class Trial {
  readonly store: Store;
  readonly around: Surroundings;
  readonly client: Client;
  readonly #made = new Map<string, Promise<unknown>>();

  constructor(store: Store, around: Surroundings) {
    this.store = store;
    this.around = around;
    this.client = new Client(around.signal);
  }

  get access(): S3Access {
    if (this.store.access === undefined) throw lacks('S3');
    return this.store.access;
  }

  /** Makes something once for this store, for all rounds and rows that use the name. */
  once<T>(name: string, make: () => Promise<T>): Promise<T> {
    if (!this.#made.has(name)) this.#made.set(name, make());
    return this.#made.get(name) as Promise<T>;
  }

  s3(method: HttpRequest['method'], path: string, given: Given = {}): Call {
    const { body: text, isPresigned, keys, ...expected } = given;
    const body = typeof text === 'string' ? Buffer.from(text) : text;
    const md5 = typeof text === 'string' && { 'content-md5': hash('md5', text, 'base64') };
    const sign = signerOf(sessionAt({ ...this.access, ...keys }));
    const request = sign(method, path, body, {
      headers: { ...md5, ...given.headers },
      isPresigned,
    });
    return { ...expected, origin: this.access.endpoint, request };
  }

  /** Sends a request that is not measured. */
  do(...call: Parameters<Trial['s3']>): Promise<Answer> {
    return this.client.send(this.s3(...call));
  }

  sendAll(calls: readonly Call[]): Promise<void> {
    return inParallel(calls, fillersMax, (call) => this.client.send(call));
  }

  /** A round of requests. `after` is sent afterwards, and shows that they took effect. */
  round(calls: readonly Call[], more: { units?: number; after?: Call | undefined } = {}): Round {
    const { units, after } = more;
    return {
      jobs: calls.map((call) => () => this.client.send(call)),
      units,
      origin: calls[0]?.origin,
      verify: async () => after && this.client.send(after),
    };
  }

  /** The rows share two buckets, because SeaweedFS allocates volumes for each. */
  bucket(isVersioned = false): Promise<string> {
    const path = isVersioned ? '/versioned' : '/plain';
    return this.once(path, async () => {
      await this.do('PUT', path);
      const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
      if (isVersioned) await this.do('PUT', `${path}?versioning=`, { body });
      // SeaweedFS fails concurrent writes while it allocates the first volume.
      await this.do('PUT', `${path}/first`, { body: bodyOf(path, kib) });
      return path;
    });
  }

  /** Objects that do not exist yet, in a new folder. */
  async name(count: number, sizeBytes: number, isVersioned = false): Promise<StoredObject[]> {
    const folder = `${await this.bucket(isVersioned)}/${newName()}`;
    const paths = repeated(count, () => `${folder}/${newName()}`);
    return paths.map((path) => ({ path, body: bodyOf(path, sizeBytes) }));
  }

  async put(objects: StoredObject[], given?: Given): Promise<StoredObject[]> {
    await this.sendAll(objects.map(({ path, body }) => this.s3('PUT', path, { ...given, body })));
    return objects;
  }

  async fill(count: number, sizeBytes: number, given?: Given): Promise<StoredObject[]> {
    return this.put(await this.name(count, sizeBytes), given);
  }
}
