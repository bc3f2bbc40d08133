/**
 * Runs the sweep's operations on its kinds of stored data, beside the other clients and the faults.
 *
 * 1. A subject is one kind in buckets of its own. It is filled and read, and gets one operation.
 * 2. One of its versions or uploads may be deleted, which must leave their neighbours intact.
 * 3. In a healthy cloud, every listed version must have one of the known bodies, and those that no
 *    request may have changed must be as they were. Its uploads are completed before it is erased.
 */
import {
  type Kind,
  kinds,
  objectKinds,
  type Subject,
  subjectOf,
} from '../../../sweep/fixture/kinds.ts';
import { Refusal, s3, tagsOf } from '../../../sweep/fixture/requests.ts';
import { type Item, readBuckets, type View } from '../../../sweep/fixture/view.ts';
import type { MemoryCloud } from '../../../sweep/machine/memory-cloud.ts';
import type { Operation } from '../../../sweep/operations/operation.ts';
import { pick } from '../draws.ts';
import type { ObjectClient } from './object-client.ts';
import { subjectOperations } from './operations.ts';
import { type CloudParts, SubjectCloud } from './subject-cloud.ts';

interface Stored {
  readonly kind: Kind;
  readonly at: Subject;
  readonly name: string;
  readonly operation: Operation<MemoryCloud>;
  /** The versions that must stay as they are. */
  kept: View;
}

const usableKinds = Object.entries(kinds).filter(
  ([name]) => name in objectKinds || name === 'coded',
);
/** Most of the others store a setting of a bucket, so these are drawn more often. */
const onData = subjectOperations.filter(
  ([, { changes, job }]) => job !== undefined || changes.some((one) => !one.startsWith('bucket')),
);
/** Each bucket adds to every round of the background jobs. */
const storedMax = 40;

export class Subjects {
  private readonly parts: CloudParts;
  private stored: Stored[] = [];

  constructor(parts: CloudParts) {
    this.parts = parts;
  }

  /** At most. A subject has a few versions, copies and uploads. */
  get liveBytes(): number {
    return this.stored.length * 5 * this.parts.contents.joined.length;
  }

  get count(): number {
    return this.stored.length;
  }

  async act(client: ObjectClient): Promise<void> {
    const { world } = this.parts;
    const { random } = client;
    if (this.stored.length >= storedMax) return;
    const [name, operation] = pick(random, random.below(3) > 0 ? onData : subjectOperations);
    const suited = usableKinds.filter(([one]) => suits(operation, one));
    const [kindName, kind] = pick(random, suited);
    const at = subjectOf(`${kindName}${world.count('subjects')}`, kind);
    const subject: Stored = { kind, at, name, operation, kept: [] };
    this.stored.push(subject);
    const refusal = await refusalOf(this.change(subject, client));
    world.note(`${name} on ${at.kind}: ${refusal?.message ?? 'done'}`);
  }

  /** In a healthy cloud. It erases some subjects, and all if `share` is 1. */
  async settle(client: ObjectClient, share: number): Promise<void> {
    const cloud = new SubjectCloud(this.parts, client);
    for (const subject of [...this.stored]) {
      if (client.random.unit() >= share) continue;
      const uploads = (await this.check(subject, cloud)).flatMap(({ complete }) => complete ?? []);
      subject.kept = [];
      // A completion may replace a segment.
      if (makesManifest(subject)) uploads.length = 0;
      for (const complete of uploads) await refusalOf(complete());
      if (uploads.length > 0) await this.check(subject, cloud);
      // A job may still add objects, so this is tried again later.
      if ((await refusalOf(erase(subject, cloud, client))) === undefined)
        this.stored = this.stored.filter((one) => one !== subject);
    }
  }

  private async change(subject: Stored, client: ObjectClient): Promise<void> {
    const { kind, at, operation } = subject;
    const own = new SubjectCloud(this.parts, client);
    // The chosen kinds and operations use nothing else of the sweep's cloud.
    const cloud = own as unknown as MemoryCloud;
    await kind.fill(cloud, at);
    const made = String(await operation.prepare?.(cloud, at));
    let view = await readBuckets(cloud, kind, at);
    if (!own.isInDoubt) subject.kept = versionsIn(view).filter((one) => !mayChange(operation, one));
    const refusal = await refusalOf(operation.act(cloud, at, made));
    if (!own.isInDoubt && refusal === undefined && operation.job === undefined) {
      view = await readBuckets(cloud, kind, at);
      this.compare(subject, view);
      subject.kept = versionsIn(view);
    }
    // A manifest or a symlink needs its neighbours.
    const hasLinks = kind.api === 'swift' || makesManifest(subject);
    const removable = hasLinks ? [] : view.filter(({ level = 0 }) => level === 0);
    if (removable.length > 0 && client.random.below(3) > 0) {
      const doomed = pick(client.random, removable);
      subject.kept = subject.kept.filter(({ id }) => id !== doomed.id);
      await doomed.remove?.();
    }
    if (refusal !== undefined) throw refusal;
  }

  private async check(subject: Stored, cloud: SubjectCloud): Promise<View> {
    const { world } = this.parts;
    const { kind, at, name, operation } = subject;
    for (let attempt = 1; ; attempt++) {
      let view: View = [];
      const refusal = await refusalOf(readBuckets(cloud, kind, at).then((read) => (view = read)));
      if (refusal === undefined) this.compare(subject, view);
      // An expired object is listed until it is freed, and a manifest may have lost a segment.
      const mayBeGone = kind.api === 'swift' || operation.job === 'expiry';
      if (refusal === undefined || (mayBeGone && refusal.status < 500)) return view;
      if (attempt === 6) {
        world.report('data', `after ${name}, ${refusal.message}`);
        return [];
      }
      await world.time.sleep(200 * 2 ** attempt);
    }
  }

  private compare({ kind, name, kept }: Stored, view: View): void {
    const { world, contents } = this.parts;
    const report = (id: string, what: string) =>
      world.report('data', `after ${name}, ${id} ${what}`);
    for (const { id, sum } of kept) {
      const found = view.find((one) => one.id === id);
      if (found === undefined) report(id, 'is gone');
      // Swift reads the current version of a manifest or symlink, and S3 the older ones.
      else if (found.sum !== sum && kind.api !== 'swift') report(id, 'has changed');
    }
    for (const { id, sum } of view)
      if (sum !== undefined && /\/(source|new|copy|original)\?/.test(id) && !contents.sums.has(sum))
        report(id, 'has bytes that nobody wrote');
  }
}

/** `verify` and `status` rightly report a manifest without its segments, so none is left so. */
const suits = ({ on, changes }: Stored['operation'], kind: string): boolean =>
  typeof on === 'string' ? kind !== 'slo' || !changes.includes('object') : on.includes(kind);

const makesManifest = ({ name }: Stored): boolean => name === 'swift PutObject manifest';

/** Uploads are left out, since they expire. */
const versionsIn = (view: View): View => view.filter(({ unit }) => unit.startsWith('object '));

const mayChange = ({ changes }: Stored['operation'], { unit }: Item): boolean =>
  changes.some((change) => change.startsWith('object') && unit.endsWith(change.slice(7)));

async function refusalOf(work: Promise<unknown>): Promise<Refusal | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    if (error instanceof Refusal) return error;
    throw error;
  }
}

async function erase({ at }: Stored, cloud: SubjectCloud, client: ObjectClient): Promise<void> {
  for (const bucket of tagsOf((await s3(cloud, `GET /?prefix=${at.kind}-`)).body, 'Name')) {
    const body = '<LegalHold><Status>OFF</Status></LegalHold>';
    const held = await client.empty(bucket);
    for (const path of held) await s3(cloud, `PUT ${path}&legal-hold`, { body });
    if (held.length > 0) await client.empty(bucket);
    await s3(cloud, `DELETE /${bucket}`);
  }
}
