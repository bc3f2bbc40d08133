/** All users of the cloud: their buckets and volumes, and the loops that act on them. */
import { type Random, unlessLate } from '#common';
import { Contents } from '../../objects/contents.ts';
import { between, pick } from '../draws.ts';
import type { Operator } from '../operator/operator.ts';
import type { World } from '../world.ts';
import { Archive, expiryDays } from './archive.ts';
import type { Request } from './http.ts';
import { type Account, describe, isOk, ObjectClient } from './object-client.ts';
import { type SharedBucket, SharedKeys } from './shared-keys.ts';
import { contentsFor } from './subject-cloud.ts';
import { Subjects } from './subjects.ts';
import { VolumeUsers } from './volume-users.ts';

const rulesOf = (action: string) =>
  `<LifecycleConfiguration><Rule><ID>rule</ID><Status>Enabled</Status><Filter/>${action}</Rule></LifecycleConfiguration>`;
const transition = '<Transition><Days>1</Days><StorageClass>GLACIER_IR</StorageClass></Transition>';
/** After each pause, a client sends up to so many requests in a row. */
const runsMax = [4, 8, 12];
/** A request that has not ended by then in a healthy cloud never will. */
const answerMsMax = 600_000;

export class Users {
  readonly buckets: readonly string[];
  readonly accountName: string;
  readonly client: ObjectClient;
  readonly contents: Contents;
  readonly archive: Archive;
  readonly volumes: VolumeUsers | undefined;
  private readonly world: World;
  private readonly shared: SharedKeys | undefined;
  private readonly subjects: Subjects | undefined;

  private constructor(world: World, operator: Operator, account: Account, accountName: string) {
    const { features } = world.blueprint;
    const those = (buckets: Record<string, string>) =>
      Object.entries(buckets).flatMap(([feature, name]) => (features.has(feature) ? name : []));
    const archived = [
      'archive',
      ...those({ erasure: 'coded', locks: 'locked', lifecycle: 'expiring' }),
    ];
    const shared = ['plain', ...those({ versioning: 'versioned' })];
    this.world = world;
    this.accountName = accountName;
    this.buckets = [...archived, ...shared];
    this.client = new ObjectClient(world, account);
    this.contents = new Contents(world.time);
    this.archive = new Archive(world, this.contents, archived);
    const boxes = shared.map((name): SharedBucket => ({ name, mode: 'off' }));
    this.shared = features.has('shared-keys')
      ? new SharedKeys(world, this.contents, boxes)
      : undefined;
    this.volumes = features.has('volumes')
      ? new VolumeUsers(world, operator, this.client)
      : undefined;
    this.subjects = features.has('operations')
      ? new Subjects({
          world,
          operator,
          account: accountName,
          contents: contentsFor(world.blueprint),
        })
      : undefined;
  }

  static async create(world: World, operator: Operator): Promise<Users> {
    const { admin, s3 } = await operator.must('info', {});
    const account = {
      ...{ accessKey: s3.access_key, secretKey: s3.secret_key },
      ...{ user: `${admin.project}:${admin.username}`, password: admin.password },
    };
    const name = await operator.must('user-account', { project: admin.project });
    const users = new Users(world, operator, account, name);
    await users.createBuckets();
    await users.volumes?.create();
    await users.volumes?.create(world.blueprint.features.has('operations') ? 'plain' : undefined);
    // The user to whom operations grant access.
    const guest = {
      project: 'guests',
      name: 'guest',
      password: admin.password,
      role: 'member',
    } as const;
    if (users.subjects !== undefined) await operator.must('user-create', guest);
    return users;
  }

  /** The result ends the load, and resolves when the last request has. */
  start(random: Random): () => Promise<void> {
    const { archive, shared, subjects, volumes, world } = this;
    const thinkMs = between(random, 250, 2000);
    const runMax = world.blueprint.features.has('runs') ? pick(random, runsMax) : 1;
    let isOver = false;
    const loops = (count: number, act: (client: ObjectClient) => Promise<void>, meanMs = thinkMs) =>
      Array.from({ length: count }, () => this.loop(act, { meanMs, runMax }, () => isOver));
    const all = Promise.all([
      ...loops(2, (client) => archive.act(client)),
      ...(shared === undefined ? [] : loops(4, (client) => shared.act(client))),
      ...(volumes === undefined ? [] : loops(3, () => volumes.act(), thinkMs / 4)),
      ...(subjects === undefined
        ? []
        : [
            this.loop(
              (client) => subjects.act(client),
              { meanMs: 1500, runMax: 1 },
              () => isOver,
            ),
          ]),
    ]);
    return async () => {
      isOver = true;
      let isHealthy = false;
      for (let isDone = false; !isDone; isHealthy = world.running.length === world.present.length) {
        isDone = (await unlessLate(world.time, answerMsMax, all)) !== undefined;
        if (
          !isDone &&
          isHealthy &&
          world.blueprint.hasDefaultLimits &&
          !world.blueprint.features.has('leaps')
        )
          world.report('availability', 'a request never ends');
      }
    };
  }

  /** So many small requests that the workers are needed. */
  async burst(random: Random, withinMs: number): Promise<void> {
    const { world, archive } = this;
    await world.time.sleep(random.below(withinMs));
    const untilMs = world.nowMs + 2000;
    const act = async (client: ObjectClient) =>
      void (await (random.below(2) === 0 ? archive.act(client) : archive.put(client, 100)));
    world.setLoad(0.95);
    await Promise.all(
      Array.from({ length: 14 }, () =>
        this.loop(act, { meanMs: 120, runMax: 1 }, () => world.nowMs > untilMs),
      ),
    );
    world.setLoad(0.05);
  }

  /** Most faults are too short for the usual pace. These requests meet one, and read back later. */
  async flurry(faultEnded: Promise<unknown>): Promise<void> {
    const { world, archive } = this;
    const client = new ObjectClient(world, this.client.account);
    const before = archive.objects.length;
    const doomed = archive.stored.filter(() => client.random.below(4) === 0).slice(-5);
    await Promise.all([
      ...doomed.map((object) => archive.delete(client, object)),
      ...Array.from({ length: 5 }, () => archive.put(client, 100)),
    ]);
    const changed = [...doomed, ...archive.objects.slice(before)];
    await faultEnded;
    await world.awake(between(client.random, 200, 5000));
    for (const object of changed) await archive.read(client, object);
    client.close();
  }

  async settle(readShare: number): Promise<void> {
    await this.shared?.settle(this.client);
    await this.archive.settle(this.client, readShare);
    await this.subjects?.settle(this.client, readShare);
    await this.volumes?.settle();
  }

  /** All versions, and at most what the volumes and their snapshots hold. */
  async liveBytes(): Promise<number> {
    let bytes = (this.volumes?.liveBytes ?? 0) + (this.subjects?.liveBytes ?? 0);
    for (const bucket of [...this.buckets, 'backups'])
      for (const { size } of await this.client.list(bucket)) bytes += size;
    return bytes;
  }

  /** Aborts the uploads, and deletes all versions that no lock keeps. Returns how many are left. */
  async deleteAll(): Promise<number> {
    const { client, subjects } = this;
    await this.volumes?.deleteAll();
    await subjects?.settle(client, 1);
    let left = subjects?.count ?? 0;
    for (const bucket of [...this.buckets, 'backups']) left += (await client.empty(bucket)).length;
    return left;
  }

  private async loop(
    act: (client: ObjectClient) => Promise<void>,
    { meanMs, runMax }: { readonly meanMs: number; readonly runMax: number },
    isOver: () => boolean,
  ) {
    const client = new ObjectClient(this.world, this.client.account);
    // Its pauses stop during a leap, like those of the processes.
    const pause = () => this.world.awake(2 * meanMs * client.random.unit());
    for (await pause(); !isOver(); await pause())
      for (let left = 1 + client.random.below(runMax); left > 0 && !isOver(); left--) {
        await act(client);
        await this.world.leaping;
      }
    client.close();
  }

  private async createBuckets(): Promise<void> {
    const { client, world } = this;
    const put = async (path: string, more: Partial<Request> = {}, send = client.insist) => {
      const response = await send.call(client, { method: 'PUT', path, ...more });
      if (!isOk(response)) world.report('availability', `PUT ${path}: ${describe(response)}`);
    };
    for (const name of [...this.buckets, 'backups']) {
      const isLocked = name === 'locked' && { 'X-Amz-Bucket-Object-Lock-Enabled': 'true' };
      if (name === 'coded')
        await put('/coded', { headers: { 'X-Storage-Policy': name } }, client.swift);
      else await put(`/${name}`, { headers: { ...isLocked } });
    }
    if (!this.buckets.includes('expiring')) return;
    const expiration = `<Expiration><Days>${expiryDays}</Days></Expiration>`;
    await put('/expiring?lifecycle', { body: rulesOf(expiration) });
    await put('/archive?lifecycle', { body: rulesOf(transition) });
  }
}
