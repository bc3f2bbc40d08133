/** A few keys that several clients use at once. Their histories must be linearizable. */
import type { Operation } from '../../../storm/linearizability.ts';
import type { Contents } from '../../objects/contents.ts';
import { KeyHistory } from '../../objects/key-history.ts';
import * as model from '../../objects/versions-model.ts';
import { between, pick } from '../draws.ts';
import type { World } from '../world.ts';
import type { Response } from './http.ts';
import { describe, isOk, type ObjectClient } from './object-client.ts';

export interface SharedBucket {
  readonly name: string;
  mode: model.Mode;
}

/** What a request did: its effect, whether that is certain, or undefined if it had none. */
type Effect = Pick<Operation, 'apply' | 'mayVanish' | 'told'> | undefined;

const keysPerBucket = 3;

export class SharedKeys {
  private readonly world: World;
  private readonly contents: Contents;
  private readonly buckets: readonly SharedBucket[];
  private keys: KeyHistory<SharedBucket>[];
  private isSwitching = false;

  constructor(world: World, contents: Contents, buckets: readonly SharedBucket[]) {
    this.world = world;
    this.contents = contents;
    this.buckets = buckets;
    this.keys = buckets.flatMap((box) =>
      Array.from({ length: keysPerBucket }, () => this.newKey(box)),
    );
  }

  async act(client: ObjectClient): Promise<void> {
    const { world } = this;
    const { random } = client;
    const bucket = pick(random, this.buckets);
    if (bucket.name === 'versioned' && random.below(25) === 0)
      return this.switchMode(client, bucket);
    const usable = this.keys.filter((key) => key.box === bucket && !key.isFull);
    if (usable.length === 0) {
      if (!this.isSwitching && this.keys.length < 60) this.keys.push(this.newKey(bucket));
      return;
    }
    const key = pick(random, usable);
    const startMs = world.nowMs;
    key.inFlight += 1;
    const effect = await (random.below(2) === 0
      ? this.read(client, key)
      : this.change(client, key));
    key.inFlight -= 1;
    if (effect !== undefined)
      key.history.push({ ...effect, startMs, endMs: effect.mayVanish ? Infinity : world.nowMs });
  }

  /** Compares each history with the versions that a healthy cloud now has. */
  async settle(client: ObjectClient): Promise<void> {
    const { world } = this;
    const kept: KeyHistory<SharedBucket>[] = [];
    for (const bucket of this.buckets) {
      const listed = await client.list(bucket.name);
      for (const key of this.keys.filter(({ box }) => box === bucket)) {
        const entries: model.Entry[] = [];
        for (const { versionId, isMarker } of listed.filter((one) => one.key === key.name)) {
          const kind = versionId === 'null' ? (isMarker ? 'z' : 'n') : isMarker ? 'm' : 'o';
          const path = `${pathOf(key)}?versionId=${versionId}`;
          const response = isMarker ? undefined : await client.insist({ method: 'GET', path });
          const write = response ? this.contents.writeOf(response.body) : key.writes.get(versionId);
          if (response !== undefined && write === undefined)
            world.report('data', `${path} is listed, and reads as ${describe(response)}`);
          entries.push({ kind, write });
        }
        // A write that failed may still be on a minority, and take effect at any time.
        const isDecided = key.openChanges === 0 && entries.length < 8;
        const wrong = key.settle(world.nowMs, entries, world.verdicts);
        if (wrong !== undefined) world.report('data', `no order explains ${wrong}`);
        if (isDecided && kept.length < 12) kept.push(key);
      }
    }
    this.keys = kept;
  }

  private newKey(box: SharedBucket): KeyHistory<SharedBucket> {
    return new KeyHistory(box, `shared-${this.world.count('shared keys')}`);
  }

  /** Slow clients download files that no buffer holds. */
  private isLarge({ name }: KeyHistory<SharedBucket>): boolean {
    const { features } = this.world.blueprint;
    return features.has('slow-clients') && Number(name.split('-')[1]) % 6 === 1;
  }

  private async read(client: ObjectClient, key: KeyHistory<SharedBucket>): Promise<Effect> {
    const { world, contents } = this;
    const { random } = client;
    const { settings } = world.blueprint;
    const pauseMsMax = Math.min(6000, settings.proxy.sendIdleMs / 8);
    const pauseMs = this.isLarge(key) ? between(random, pauseMsMax / 6, pauseMsMax) : undefined;
    const version = key.writes.size > 0 && random.below(3) === 0 && pick(random, [...key.writes]);
    const path = pathOf(key) + (version ? `?versionId=${version[0]}` : '');
    const request = { method: 'GET', path, pauseMs };
    const response = await (key.box.name === 'versioned'
      ? client.s3(request)
      : client.either(request));
    if (!isOk(response) && response.status !== 404) return undefined;
    const write = response.status === 404 ? undefined : contents.writeOf(response.body);
    if (response.status !== 404 && (write === undefined || (version && write !== version[1])))
      world.report('data', `GET ${path} returns bytes that were not written there`);
    const apply = version
      ? model.readsVersion(version[1], write !== undefined)
      : model.reads(write);
    return { apply, mayVanish: false, told: `read ${version ? 'version ' : ''}${write}` };
  }

  private async change(client: ObjectClient, key: KeyHistory<SharedBucket>): Promise<Effect> {
    const { features } = this.world.blueprint;
    const { random } = client;
    const path = pathOf(key);
    const { write, bytes: body } = this.contents.make(
      this.isLarge(key) ? Math.round(between(random, 5e6, 1e7)) : client.drawSize(),
    );
    const send = (key.box.name === 'versioned' ? client.s3 : client.either).bind(client);
    const effectOf = (response: Response, told: string, apply: Operation['apply']): Effect => {
      const versionId = response.headers['x-amz-version-id']?.toString();
      if (isOk(response) && told === 'delete') key.noteMarker(versionId, write);
      else if (isOk(response) && !told.startsWith('delete')) key.noteId(versionId, write);
      const isDone = isOk(response) || (response.status === 404 && told === 'delete');
      return { apply, mayVanish: !isDone, told: `${told} ${write}` };
    };
    const kind = random.below(10);
    if (kind < 2)
      return effectOf(await send({ method: 'DELETE', path }), 'delete', model.deletes(write));
    if (kind === 2 && key.writes.size > 0) {
      const [id, old] = pick(random, [...key.writes]);
      const response = await client.s3({ method: 'DELETE', path: `${path}?versionId=${id}` });
      return effectOf(response, `delete version ${old} as`, model.deletesVersion(old));
    }
    if (kind === 3) {
      const response = await client.s3({
        method: 'PUT',
        path,
        body,
        headers: { 'If-None-Match': '*' },
      });
      if (response.status !== 412) return effectOf(response, 'create', model.creates(write, true));
      return { apply: model.creates(write, false), mayVanish: false, told: `refused ${write}` };
    }
    if (kind < 6 && features.has('multipart')) {
      const response = await client.upload(path, body);
      return response.mayExist ? effectOf(response, 'complete', model.completes(write)) : undefined;
    }
    if (kind === 6 && features.has('copies')) {
      const source = `/plain/source-${write}`;
      if (!isOk(await client.s3({ method: 'PUT', path: source, body }))) return undefined;
      const copied = await client.s3({
        method: 'PUT',
        path,
        headers: { 'X-Amz-Copy-Source': source },
      });
      await client.s3({ method: 'DELETE', path: source });
      return effectOf(copied, 'copy', model.puts(write));
    }
    const pauseMs = features.has('slow-clients') && kind === 7 ? 300 : undefined;
    return effectOf(await send({ method: 'PUT', path, body, pauseMs }), 'put', model.puts(write));
  }

  /** Enables or suspends versioning under load. The request is repeated until it succeeds. */
  private async switchMode(client: ObjectClient, bucket: SharedBucket): Promise<void> {
    const { world } = this;
    // Each failed attempt could take effect later, and undo the next switch.
    if (this.isSwitching || world.counts.has('undecided switches')) return;
    this.isSwitching = true;
    const [startMs, mode] = [world.nowMs, bucket.mode === 'on' ? 'suspended' : 'on'] as const;
    const body = versioningOf(mode === 'on' ? 'Enabled' : 'Suspended');
    while (!isOk(await client.s3({ method: 'PUT', path: `/${bucket.name}?versioning`, body }))) {
      world.count('undecided switches');
      await world.time.sleep(2000);
    }
    bucket.mode = mode;
    for (const key of this.keys)
      if (key.box === bucket) key.noteMode({ startMs, endMs: world.nowMs, mayVanish: false });
    this.isSwitching = false;
  }
}

const pathOf = ({ box, name }: KeyHistory<SharedBucket>): string => `/${box.name}/${name}`;

const versioningOf = (status: string): string =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
