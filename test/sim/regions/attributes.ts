/**
 * Concurrent changes to the attributes of objects that are never overwritten. Each attribute has a
 * model of its own, so a change that undoes the change of another attribute is a violation.
 */
import {
  aclField,
  decodeAcl,
  encodeAcl,
  type Fields,
  legalHoldField,
  lockModeField,
  lockUntilField,
  type ObjectInfo,
  tagsField,
} from '#objects';
import { isPublicAcl } from '../../../proxy/s3/access/acl.ts';
import { type Client, clientIn, type Operations, put } from './clients.ts';
import { type Expectation, type Key, keyText, knownSinceMs, refOf } from './history.ts';
import type { Region } from './region.ts';
import type { RegionsWorld } from './regions-world.ts';

/** An attribute with a strict and a lax value. The strict one wins a conflict. */
interface Access {
  readonly name: string;
  readonly changesLock: boolean;
  fieldsOf(isStrict: boolean): Fields;
  isStrict(info: ObjectInfo): boolean;
}

interface AccessChange {
  readonly access: Access;
  readonly isStrict: boolean;
  readonly region: Region;
  readonly startMs: number;
  endMs: number;
  fact?: Expectation;
}

interface Subject {
  readonly key: Key;
  readonly changes: AccessChange[];
  /** The calls between regions that named the object, and so may have carried a change. */
  readonly calls: { readonly to: Region; readonly atMs: number }[];
}

const owner = 'owner';
const acl: Access = {
  name: 'ACL',
  changesLock: false,
  fieldsOf: (isStrict) => {
    const own = { grantee: { id: owner }, permission: 'FULL_CONTROL' } as const;
    const all = { grantee: { group: 'AllUsers' }, permission: 'READ' } as const;
    return { [aclField]: encodeAcl({ owner, grants: isStrict ? [own] : [own, all] }) };
  },
  isStrict: ({ system }) => !isPublicAcl(decodeAcl(system[aclField], owner)),
};
const legalHold: Access = {
  name: 'legal hold',
  changesLock: true,
  fieldsOf: (isStrict) => ({ [legalHoldField]: isStrict ? 'ON' : 'OFF' }),
  isStrict: ({ system }) => system[legalHoldField] === 'ON',
};
const retainedUntilS = (info: ObjectInfo | undefined) => Number(info?.system[lockUntilField] ?? 0);
const farFutureS = 4_000_000_000;

export class Attributes {
  readonly operations: Operations = {
    attributes: [4, (client) => this.changeInTwoRegions(client)],
  };
  private subjects: Subject[] = [];
  private values = 0;

  constructor(world: RegionsWorld) {
    world.callListeners.push(({ args, to }) => {
      for (const { key, calls } of this.subjects)
        if (args.includes(key.name)) calls.push({ to, atMs: world.nowMs });
    });
  }

  /** Later changes mask the loss of earlier ones, so each episode has objects of its own. */
  async addObjects(client: Client): Promise<void> {
    const { world, history, region } = client;
    const add = async (bucket: string) => {
      const name = `attributes-${world.random.bytes(4).toString('hex')}`;
      const system = acl.fieldsOf(world.random.below(2) === 0);
      const { etag, versionId = '' } = await put(client, { bucket, name }, { system });
      const key = bucket === 'versioned' ? { bucket, name, versionId } : { bucket, name };
      history.add('stored', region, key, etag);
      return { key, changes: [], calls: [] };
    };
    const buckets = ['plain', 'plain', 'suspended', 'versioned', 'versioned', 'versioned'];
    this.subjects = await Promise.all(buckets.map(add));
  }

  private async changeInTwoRegions(client: Client): Promise<void> {
    const { world } = client;
    const subject = world.pick(this.subjects);
    const changes = [
      (by: Client) => this.changeValue(by, subject, 'tags'),
      (by: Client) => this.changeValue(by, subject, 'metadata'),
      (by: Client) => this.changeAccess(by, subject, acl),
      (by: Client) => this.changeAccess(by, subject, acl),
      (by: Client) => this.changeAccess(by, subject, legalHold),
      (by: Client) => this.extendRetention(by, subject),
    ].slice(0, subject.key.versionId === undefined ? 4 : undefined);
    await Promise.all(
      [client, clientIn(client, world.pick(world.regions))].map(async (by) => {
        for (let left = world.pick([1, 1, 2]); left > 0; left--) await world.pick(changes)(by);
      }),
    );
  }

  /** Values are unique, and one that a change has replaced never returns. */
  private async changeValue(
    { history, region, member }: Client,
    { key }: Subject,
    attribute: 'tags' | 'metadata',
  ): Promise<void> {
    const value = `n=${++this.values}`;
    const isTags = attribute === 'tags';
    const valueIn = (info: ObjectInfo) => (isTags ? info.system[tagsField] : info.metadata.value);
    const replaced = new Set<string | undefined>([undefined]);
    await member.objects.objects.update(
      await refOf(member, key),
      (info) => {
        if (valueIn(info) !== value) replaced.add(valueIn(info));
        return isTags
          ? { ...info, system: { ...info.system, [tagsField]: value } }
          : { ...info, metadata: { ...info.metadata, value } };
      },
      { ...key, keepModified: isTags },
    );
    history.expect(region, key, {
      text: `${attribute} ${value} replaced ${[...replaced].at(-1)}`,
      allows: (shown) => shown !== undefined && !replaced.has(valueIn(shown)),
      isProvedBy: (shown) => valueIn(shown) === value,
    });
  }

  private async extendRetention(
    { world, history, region, member }: Client,
    { key }: Subject,
  ): Promise<void> {
    const byS = 1 + world.random.below(1_000);
    const changed = await member.objects.objects.update(
      await refOf(member, key),
      (info) => {
        const until = `${Math.max(farFutureS, retainedUntilS(info)) + byS}`;
        const lock = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: until };
        return { ...info, system: { ...info.system, ...lock } };
      },
      { ...key, keepModified: true, changesLock: true },
    );
    const isRetained = (shown: ObjectInfo | undefined) =>
      retainedUntilS(shown) >= retainedUntilS(changed);
    const text = `it was retained until ${retainedUntilS(changed)}`;
    history.expect(region, key, { text, allows: isRetained, isProvedBy: isRetained });
  }

  private async changeAccess(client: Client, subject: Subject, access: Access): Promise<void> {
    const { world, history, region, member } = client;
    const { key, changes } = subject;
    const isStrict = world.random.below(2) === 0;
    const text = `the ${access.name} was made ${isStrict ? 'strict' : 'lax'}`;
    const change: AccessChange = {
      access,
      isStrict,
      region,
      startMs: world.nowMs,
      endMs: Infinity,
    };
    const seen = changes.filter(({ fact }) => fact && knownSinceMs(fact, region) <= world.nowMs);
    changes.push(change);
    world.note(`${region.name}: ${keyText(key)}: ${access.name} ${isStrict ? 'strict' : 'lax'}?`);
    await member.objects.objects.update(
      await refOf(member, key),
      (info) => ({ ...info, system: { ...info.system, ...access.fieldsOf(isStrict) } }),
      {
        ...key,
        keepModified: true,
        changesLock: access.changesLock,
        sets: access === acl ? [aclField] : [],
      },
    );
    change.endMs = world.nowMs;
    // A strict change yields only to one that may have seen it, a lax one to any that it did not.
    const mayOverrule = (other: AccessChange) =>
      other.access === access &&
      other.isStrict !== isStrict &&
      (isStrict ? mayHaveSeen(other, change, subject) : !seen.includes(other));
    change.fact = history.expect(region, key, {
      text,
      allows: (shown) =>
        shown !== undefined && (access.isStrict(shown) === isStrict || changes.some(mayOverrule)),
    });
  }
}

/** The home decides all changes of locks, so each of them can see all earlier ones. */
function mayHaveSeen(later: AccessChange, earlier: AccessChange, { calls }: Subject): boolean {
  if (later.endMs < earlier.startMs) return false;
  if (later.access.changesLock || later.region === earlier.region) return true;
  return calls.some(
    ({ to, atMs }) => to === later.region && atMs >= earlier.startMs && atMs <= later.endMs,
  );
}
