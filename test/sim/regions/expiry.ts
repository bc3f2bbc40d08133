/**
 * Lifecycle rules and `X-Delete-At`, run by the real workers.
 *
 * A client writes an object that is due within seconds. A client in any region that has seen it
 * then writes something that no rule matches, while the workers run. That write must stay, whatever
 * the clocks show. An object that nobody spares must be freed.
 */
import { hash } from 'node:crypto';
import { type BackgroundWork, defaultsOf, noObservers, pollUntil } from '#common';
import { legalHoldField, type ObjectInfo, regionsOf, tagsField } from '#objects';
import { s3Settings } from '#proxy';
import { lifecycleDocument } from '../../../proxy/s3/config/lifecycle.ts';
import { lifecycleWork } from '../../../proxy/s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from '../../../proxy/s3/notify/notifier.ts';
import { Expirer, queueExpiry } from '../../../proxy/swift/objects/expirer.ts';
import { type Client, clientIn, newBody, type Operations, put } from './clients.ts';
import { account, type Key, keyText, refOf, steadyBuckets } from './history.ts';
import type { BucketMember, Region } from './region.ts';
import type { RegionsWorld } from './regions-world.ts';

export const expiringPrefix = 'expiring-';
const dayS = 2;
const settings = { ...defaultsOf(s3Settings), lifecycleDayS: dayS };
const prefix = `<Prefix>${expiringPrefix}</Prefix>`;
const rule = (id: string, filter: string, actions: string) =>
  `<Rule><ID>${id}</ID><Status>Enabled</Status><Filter>${filter}</Filter>${actions}</Rule>`;

/** The system fields of a bucket with the rules. */
export const lifecycleFields = {
  [lifecycleDocument.field]: [
    rule(
      'current',
      `<And>${prefix}<Tag><Key>expires</Key><Value>yes</Value></Tag></And>`,
      '<Expiration><Days>1</Days></Expiration>',
    ),
    rule(
      'others',
      prefix,
      '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>' +
        '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>' +
        '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
    ),
  ].join(''),
};

type Sparing = (client: Client, key: Key, info: ObjectInfo) => Promise<void>;

export class Expiry {
  readonly operations: Operations = {
    'rewrite-expiring': [3, (client) => this.raceWorkers(client, rewrite)],
    'change-expiring': [2, (client) => this.raceWorkers(client, changeAttributes)],
    'let-expire': [1, (client) => this.letExpire(client)],
    upload: [1, (client) => this.upload(client)],
    workers: [1, () => this.runWorkers()],
  };
  private readonly world: RegionsWorld;
  private readonly rounds = new WeakMap<BucketMember, Promise<unknown>>();
  /** A worker waits for the link only in its first seconds, so each member keeps its own. */
  private readonly lifecycles = new WeakMap<BucketMember, BackgroundWork>();
  private abandoned: (Key & { readonly dueUs: number })[] = [];

  constructor(world: RegionsWorld) {
    this.world = world;
  }

  /** One round of each worker in each region. */
  async runWorkers(): Promise<void> {
    await Promise.all(this.world.regions.map((region) => this.runRound(region)));
  }

  /** Returns a check, for when the regions have caught up, that what is due now was freed. */
  async freeDueObjects(): Promise<() => Promise<void>> {
    const { world } = this;
    const nowUs = Math.min(...world.regions.map((region) => region.member().clock.earliestUs()));
    const due = this.abandoned.filter(({ dueUs }) => dueUs < nowUs);
    this.abandoned = this.abandoned.filter((object) => !due.includes(object));
    // The first round may continue one that a fault interrupted.
    for (let rounds = 0; rounds < 2; rounds++) await this.runWorkers();
    return async () => {
      for (const key of due) {
        const member = world.pick(world.regions).member();
        const { container } = await refOf(member, key);
        const page = await member.objects.containers.list(container, {
          prefix: key.name,
          limit: 1,
        });
        if (page.entries.length > 0) world.violate(`${keyText(key)}has expired, and is listed`);
      }
    };
  }

  private runRound(region: Region): Promise<unknown> {
    const member = region.member(region.sender);
    const parts = {
      ...member,
      log: this.world.logOf(region.name),
      observers: noObservers,
      notifier: silentNotifier,
    };
    const { signal } = new AbortController();
    const finish = async (work: BackgroundWork) => {
      while ((await work.step(signal)) === 'busy');
    };
    const lifecycle = this.lifecycles.get(member) ?? lifecycleWork({ ...parts, settings });
    this.lifecycles.set(member, lifecycle);
    const round =
      this.rounds.get(member) ??
      Promise.all([lifecycle, new Expirer(parts)].map(finish)).finally(() =>
        this.rounds.delete(member),
      );
    this.rounds.set(member, round);
    return round;
  }

  private async letExpire(client: Client): Promise<void> {
    const key = newKey(this.world);
    const info = await putExpiring(client, key);
    this.abandoned.push({ ...key, dueUs: info.modifiedUs + (dayS + 2) * 1e6 });
  }

  /** Mostly the home takes the object, so that its clock makes it due, and another spares it. */
  private async raceWorkers(client: Client, spare: Sparing): Promise<void> {
    const { world, history } = client;
    const { time, random, regions } = world;
    const key = newKey(world);
    const bucket = regionsOf((await refOf(client.member, key)).container);
    const homeName = bucket?.copies.find(({ tag }) => tag === bucket.home)?.region;
    const home = regions.find(({ name }) => name === homeName) ?? client.region;
    const others = regions.filter((region) => region !== home);
    const writer = clientIn(client, world.pick([home, home, client.region]));
    const other = clientIn(client, world.pick([home, ...others, ...others, ...others]));
    const info = await putExpiring(writer, key);
    const dueUs = info.deleteAtS ? (info.deleteAtS + 1) * 1e6 : info.modifiedUs + dayS * 1e6;
    const dueInMs = () => Math.min(dueUs - writer.member.clock.nowUs(), 2 * dayS * 1e6) / 1000;
    const isSeen = async () => (await history.read(other.region, key, other.member)) !== undefined;
    if (!(await pollUntil({ clock: time, everyMs: 700, limitMs: dayS * 1000 }, isSeen))) return;
    // An object cannot be changed after its `X-Delete-At`, so that change must be held back.
    const isEarly = spare === changeAttributes && info.deleteAtS !== undefined;
    if (isEarly) world.cut(other.region, home, dueInMs() + 300);
    const sparing = time
      .sleep(isEarly ? 0 : dueInMs() + random.unit() * 300)
      .then(() => spare(other, key, info));
    await Promise.all([sparing, time.sleep(dueInMs()).then(() => this.runWorkers())]);
    // This round meets the versions that the first has made noncurrent.
    await time.sleep(dayS * 1200);
    await this.runRound(home);
  }

  /** A rule may abort the upload. If it completes all the same, the object must be whole. */
  private async upload(client: Client): Promise<void> {
    const { world, history, region, member } = client;
    const { uploads } = member.objects;
    const [key, body] = [newKey(world), newBody(client)];
    const ref = await refOf(member, key);
    const { uploadId } = await uploads.create(ref, { metadata: { md5: hash('md5', body) } });
    const part = await uploads.putPart({ ...ref, uploadId, number: 1, body });
    await world.time.sleep(world.pick([0, dayS * 1000]));
    const complete = async () => {
      await world.time.sleep(world.random.unit() * 60);
      const { info } = await uploads.complete({ ...ref, uploadId, parts: [part] });
      history.add('stored', region, key, info.etag);
    };
    await Promise.all([complete(), this.runRound(region)]);
  }
}

const newKey = (world: RegionsWorld): Key => ({
  bucket: world.pick(steadyBuckets),
  name: `${expiringPrefix}${world.random.bytes(4).toString('hex')}`,
});

async function putExpiring(client: Client, key: Key): Promise<ObjectInfo> {
  const { world, region, member } = client;
  const isByRule = world.random.below(2) === 0;
  world.note(`${region.name}: ${keyText(key)}: expires by ${isByRule ? 'rule' : 'X-Delete-At'}`);
  if (isByRule) return await put(client, key, { system: { [tagsField]: 'expires=yes' } });
  const deleteAtS = Math.ceil(member.clock.nowUs() / 1e6) + dayS;
  const address = { account, container: key.bucket, object: key.name };
  await queueExpiry(member, address, deleteAtS, { frees: false });
  const info = await put(client, key, { deleteAtS });
  // As `stages/expirer.ts` does for an upload that outlasted its expiry.
  const nowS = Math.floor(member.clock.latestUs() / 1e6);
  if (nowS > deleteAtS) await queueExpiry(member, address, nowS, { frees: true });
  return info;
}

const rewrite: Sparing = async (client, key) =>
  client.history.add('stored', client.region, key, (await put(client, key)).etag);

/** Removes the expiry and the tag, or puts a legal hold on the version. */
const changeAttributes: Sparing = async (client, key, { etag, versionId, deleteAtS }) => {
  const { world, history, region, member } = client;
  const ref = await refOf(member, key);
  if (key.bucket === 'versioned' && versionId && !deleteAtS && world.random.below(2) === 0) {
    await member.objects.objects.update(
      ref,
      (info) => ({ ...info, system: { ...info.system, [legalHoldField]: 'ON' } }),
      { versionId, keepModified: true, changesLock: true },
    );
    return history.add('locked', region, { ...key, versionId }, etag);
  }
  await member.objects.objects.update(
    ref,
    ({ deleteAtS: _, system: { [tagsField]: __, ...system }, ...info }) => ({ ...info, system }),
    { keepModified: deleteAtS === undefined },
  );
  history.expect(region, key, {
    text: `the expiry of ${etag} was removed`,
    allows: (shown) => shown?.etag === etag,
    isProvedBy: (shown) => (shown.deleteAtS ?? shown.system[tagsField]) === undefined,
  });
};
