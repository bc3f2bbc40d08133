/** A client of a machine, which calls the handlers of S3, Swift and the operator directly. */
import { createMetrics, Failure } from '#common';
import { isImporting, withQuotas } from '#objects';
import type { Authenticator, Handler, Identity } from '#proxy';
import { accountOf, memberOf } from '#proxy/authenticator';
import { Imports } from '#replicator/foreign/import/imports';
import { createS3Handler } from '../../../proxy/s3/index.ts';
import { SubRequestBody } from '../../../proxy/sub-request-body.ts';
import { createSwiftHandler } from '../../../proxy/swift/index.ts';
import type { BucketCallParts } from '../../../server/control-plane/calls/bucket-call-parts.ts';
import { bucketCalls } from '../../../server/control-plane/calls/bucket-calls.ts';
import { containerCalls } from '../../../server/data-plane/calls/container-calls.ts';
import { importCalls } from '../../../server/data-plane/calls/import-calls.ts';
import { DataKeyRetirement } from '../../../server/data-plane/keys/data-key-retirement.ts';
import { type ObjectStore, objectCalls } from '../../../server/interfaces/storage-calls.ts';
import type { Cloud, CloudImages, CloudVolumes, Request, Response } from '../fixture/cloud.ts';
import { contentsOf } from '../fixture/contents.ts';
import { backupsOf } from './cloud-backups.ts';
import { type Machine, settings } from './machine.ts';
import type { MachineCloud } from './machine-cloud.ts';
import { MemorySql } from './memory-sql.ts';
import { memoryImages, memoryVolumes } from './memory-volumes.ts';
import { recordedVolumes } from './recorded-volumes.ts';
import { openVolumeApi, type VolumeApi } from './volume-api.ts';

export const project = 'blue';
const contents = contentsOf({ blobBytes: 1024, largeBytes: settings.proxy.blobBytesMax + 512 });

const identityOf = (token: string): Identity => ({
  ...memberOf(token === 'red' ? token : project),
  userId: 'user',
  userName: 'user',
  reseller: token === 'reseller',
});

export const authenticator: Authenticator = {
  authenticatePassword: async () => undefined,
  validateToken: async (token) => identityOf(token),
  s3Secret: () => undefined,
  findUser: async () => identityOf('member'),
  isProjectOpen: async () => true,
  onRevoked: () => () => undefined,
};

/** Identity is not swept: every project and user exists, and has its name as its ID. */
const named = async (_type: string, name: string) => ({ id: name, name });
const directory = {
  find: named,
  get: named,
  ensureProject: (name: string) => named('', name),
  projectIdsOf: async () => [],
};

export class MemoryCloud implements MachineCloud {
  readonly contents = contents;
  readonly account = accountOf(project);
  readonly volumes: CloudVolumes = this.volumesByProject();
  readonly images: CloudImages = memoryImages(this);
  readonly machine: Machine;
  private readonly made = new Map<string, unknown>();

  constructor(machine: Machine) {
    this.machine = machine;
  }

  /** What the control plane has of the object service. */
  get store(): ObjectStore {
    const { objects, parts } = this.machine;
    const rules = { ...parts, authenticator, settings: settings.swift };
    return this.once('store', () => objectCalls(objects, rules));
  }

  /** The parts of Swift's handler and jobs. */
  get swiftParts() {
    const { objects, parts } = this.machine;
    return { ...parts, objects, authenticator, settings: settings.proxy, swift: settings.swift };
  }

  get s3Handler() {
    const { objects, parts } = this.machine;
    return this.once('s3', () =>
      createS3Handler({
        ...parts,
        objects: withQuotas(objects),
        authenticator,
        settings: settings.s3,
        metrics: createMetrics(),
      }),
    );
  }

  s3(request: Request): Promise<Response> {
    return this.send(this.s3Handler, request);
  }

  swift(request: Request, account = this.account): Promise<Response> {
    const handler = this.once('swift', () =>
      createSwiftHandler({ ...this.swiftParts, objects: withQuotas(this.machine.objects) }),
    );
    return this.send(handler, { ...request, path: `/v1/${account}${request.path}` });
  }

  async imports(): Promise<Imports> {
    const { internals, containers } = this.machine.objects;
    const host = await internals.importHost();
    return this.once(
      'imports',
      () => new Imports({ context: internals.context, host }, containers),
    );
  }

  readonly operator: Cloud['operator'] = async (name, args) => {
    const { objects, stores } = this.machine;
    const api = stores.sql && (await this.volumeApi(stores.sql.project));
    const handlers = this.once('operator', () => {
      const identity = { operator: directory } as unknown as BucketCallParts['identity'];
      return {
        ...bucketCalls(
          { identity, admin: { project }, objects: this.store, storedAccounts: async () => [] },
          () => [],
        ),
        ...containerCalls(objects),
        ...importCalls({ load: () => this.imports(), close: async () => undefined }, {}),
        ...new DataKeyRetirement({ objects, verifier: { async *partitionKeys() {} } }).calls(
          () => undefined,
        ),
        ...backupsOf(this).calls,
      };
    });
    const handler = Reflect.get(handlers, name) ?? Reflect.get(api?.calls ?? {}, name);
    if (typeof handler === 'function') return await handler(args, () => undefined);
    throw new Failure('bug', 'not-here', `A machine in memory has no call ${name}`);
  };

  /** From its first use on, the volumes of that kind have rows, and it starts with the machine. */
  volumeApi(kind: string): Promise<VolumeApi> {
    const { stores, faults } = this.machine;
    stores.sql ??= new MemorySql({ project: kind, bytes: new Uint8Array() }, faults);
    const { sql } = stores;
    return this.once('volume API', () => openVolumeApi(this, sql));
  }

  async stockSource(bucket: string, objects: Readonly<Record<string, Buffer>>): Promise<string> {
    this.machine.options.sources.set(bucket, objects);
    return 'memory';
  }

  async awaitImport(name: string): Promise<void> {
    (await this.imports()).resume({ account: this.account, name });
    await this.machine.drain();
    if (isImporting(await this.machine.objects.containers.open(this.account, name)))
      throw new Error(`The import of ${name} does not end`);
  }

  async instant(): Promise<number> {
    const { clock } = this.machine.parts;
    await clock.sleep(5_000);
    const atMs = Math.floor(clock.nowUs() / 1000);
    await clock.sleep(5_000);
    return atMs;
  }

  private volumesByProject(): CloudVolumes {
    const own = memoryVolumes(this);
    const of = async (name: string) => {
      const kind = this.machine.stores.sql?.project;
      const isRecorded = kind !== undefined && name.startsWith(`${kind}-`);
      return isRecorded ? recordedVolumes(this, await this.volumeApi(kind)) : own;
    };
    return {
      create: own.create,
      write: async (name, bytes) => (await of(name)).write(name, bytes),
      read: async (name, at) => (await of(name)).read(name, at),
      snapshot: async (name, snapshot) => (await of(name)).snapshot(name, snapshot),
      list: async (prefix) => (await of(prefix)).list(prefix),
      deleteSnapshot: async (name, snapshot) => (await of(name)).deleteSnapshot(name, snapshot),
      delete: async (name) => (await of(name)).delete(name),
    };
  }

  private once<T>(name: string, make: () => T): T {
    if (!this.made.has(name)) this.made.set(name, make());
    return this.made.get(name) as T;
  }

  private async send(handler: Handler, request: Request): Promise<Response> {
    // The handlers may reuse the memory of a body.
    const body = Buffer.from(request.body ?? '');
    const headers = {
      host: 'localhost',
      'x-auth-token': 'member',
      ...(request.method !== 'GET' && { 'content-length': String(body.length) }),
      ...request.headers,
    };
    const reply = await handler({
      method: request.method,
      url: request.path,
      headers,
      rawHeaders: Object.entries(headers).flat(),
      body: new SubRequestBody(body, undefined),
      transactionId: 'tx',
      startedMs: this.machine.parts.clock.monotonicMs(),
      secure: true,
    });
    const chunks: Buffer[] = [];
    const { body: answer = '' } = reply;
    if (typeof answer === 'string' || Buffer.isBuffer(answer)) chunks.push(Buffer.from(answer));
    else for await (const chunk of answer) chunks.push(Buffer.from(chunk));
    const names = Object.entries(reply.headers).map(([name, is]) => [name.toLowerCase(), `${is}`]);
    return {
      status: reply.status,
      headers: Object.fromEntries(names),
      body: Buffer.concat(chunks),
    };
  }
}
