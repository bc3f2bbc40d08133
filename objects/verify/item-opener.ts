/**
 * Opens stored items with the code of a GET, to find what they lack besides their own blobs. Each
 * further dependency of an object is one more step of `check`.
 */
import { type Failure, giveBack, isFailure } from '#common';
import type { Tables } from '#quorum';
import { openStored } from '../blobs/stored-object.ts';
import type { ObjectContext } from '../context.ts';
import { dataKeyOf, encryptionField, ObjectEncryption } from '../encryption/object-encryption.ts';
import type { Fields } from '../fields.ts';
import { isDynamic, openSegments } from '../large-objects.ts';
import type { ObjectInfo } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { isCompressed } from '../rows/blob-entries.ts';
import type { StoredBucket, StoredItem } from './bucket-contents.ts';
import { restoreHolder } from './restore-holder.ts';

/** Why a GET fails although the item's own blobs are there. */
export interface Lack {
  readonly lacks: 'key' | 'segment';
  readonly cause: string;
}

export interface OpenerParts {
  readonly objects: ObjectService;
  /** Where the keys are read. */
  readonly tables: Tables;
  /** A forecast does without the object service, which needs a quorum. */
  readonly isForecast: boolean;
  readonly readsSegments: boolean;
  isReadable(blobId: string): Promise<boolean>;
}

const failedKeysMax = 10_000;

/** A dynamic large object has whatever segments are listed, and the walk checks each segment. */
const isManifest = (info: ObjectInfo | undefined): boolean =>
  info?.kind === 'slo' && !isDynamic(info);

/** Only the client has the key, so only the object's stored bytes can be checked. */
export const hasCustomerKey = ({ system }: Pick<StoredItem, 'system'>): boolean =>
  system[encryptionField] === 'SSE-C';

/** False for an item that has nothing but its row, so that most small objects cost no more. */
export const hasDependencies = (item: StoredItem): boolean =>
  item.blobs.length > 0 || encryptionField in item.system || isManifest(item.info);

/**
 * An opener lives for one batch, and reads each data key once: a cached key may have lost its row.
 */
export class ItemOpener {
  private readonly parts: OpenerParts;
  private readonly context: ObjectContext;
  private readonly failedKeys = new Map<string, Failure>();

  constructor(context: ObjectContext, parts: OpenerParts) {
    const encryption = new ObjectEncryption(parts.objects.keys.over(parts.tables), context.random);
    this.parts = parts;
    this.context = { ...context, encryption };
  }

  /** Fails if a row that the item needs cannot be read. */
  async check(bucket: StoredBucket, item: StoredItem): Promise<Lack | undefined> {
    if (!this.parts.isForecast)
      await restoreHolder(this.context, this.parts.objects.containers, bucket, item);
    return (await this.checkKey(item)) ?? (await this.checkSegments(bucket, item));
  }

  /** Reads the compressed blobs of an item, whose frames have checksums of their own. */
  async unpacks({ blobs }: StoredItem): Promise<boolean> {
    try {
      for (const blob of blobs.filter(isCompressed))
        for await (const chunk of this.context.frames.stream(blob, 0, blob.length)) giveBack(chunk);
      return true;
    } catch (error) {
      if (isFailure(error, 'corrupt')) return false;
      throw error;
    }
  }

  private async checkKey(item: Pick<StoredItem, 'system' | 'info'>): Promise<Lack | undefined> {
    const { system, info } = item;
    if (!(encryptionField in system) || hasCustomerKey(item)) return undefined;
    try {
      await this.unlessKeyFailed(system, () =>
        info === undefined
          ? this.context.encryption.keyOf(system, undefined)
          : openStored(this.context, { info, blobs: [] }, undefined),
      );
      return undefined;
    } catch (error) {
      if (!isFailure(error) || !['encryption-key-missing', 'row-malformed'].includes(error.code))
        throw error;
      return { lacks: 'key', cause: error.sentence };
    }
  }

  /** A billion objects may name the same lost key. */
  private async unlessKeyFailed(system: Fields, open: () => unknown): Promise<void> {
    const known = this.failedKeys.get(dataKeyOf(system));
    if (known !== undefined) throw known;
    try {
      await open();
    } catch (error) {
      const isOfKey = isFailure(error) && (error.kind === 'unreachable' || 'name' in error.facts);
      if (isOfKey && this.failedKeys.size < failedKeysMax)
        this.failedKeys.set(dataKeyOf(system), error);
      throw error;
    }
  }

  private async checkSegments(bucket: StoredBucket, item: StoredItem): Promise<Lack | undefined> {
    const { objects: service, isForecast, readsSegments, isReadable } = this.parts;
    if (isForecast || !readsSegments || !isManifest(item.info)) return undefined;
    const manifest = await this.findManifest(bucket, item);
    if (manifest === undefined) return undefined;
    const lack = (cause: string): Lack => ({ lacks: 'segment', cause });
    const options = { service, account: bucket.account, mayRead: () => {} };
    try {
      for await (const { name, stored } of openSegments(options, manifest)) {
        const ofKey = await this.checkKey({ info: stored.info, system: stored.info.system });
        if (ofKey !== undefined) return lack(`The segment ${name} lacks its key. ${ofKey.cause}`);
        for (const { id } of stored.origin?.blobs ?? [])
          if (!(await isReadable(id))) return lack(`The segment ${name} lacks some of its data`);
      }
      return undefined;
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code !== 'segment-changed' && error.code !== 'row-malformed') throw error;
      const { container, object, segment = container && `/${container}/${object}` } = error.facts;
      return lack(segment ? `The segment ${segment} is missing or has changed` : error.sentence);
    }
  }

  /** Undefined if the manifest was deleted, or has expired. */
  private async findManifest({ account, name }: StoredBucket, { name: item }: StoredItem) {
    const { containers, objects } = this.parts.objects;
    try {
      const ref = { container: await containers.open(account, name), name: item.name };
      const versionId = item.kind === 'part' ? undefined : item.versionId;
      return await objects.get(ref, versionId === undefined ? {} : { versionId });
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }
}
