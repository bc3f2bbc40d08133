/**
 * Brings an account's documents in line with its registers:
 *
 *  1. Policies, groups, roles and users are written in this order. A renamed entity gets a second
 *     document, and a name that another entity has in this region is never taken from it.
 *  2. Documents that are left over are removed, once nothing refers to them.
 *
 * Invariant: a name in a document always means the group or policy that its register means.
 */
import { inParallel } from '#common';
import { accountNumber } from '../../access/account-number.ts';
import { ownerId } from '../../access/owner-id.ts';
import { findListedKey } from '../key-records.ts';
import type { Collected } from './collect-changes.ts';
import {
  type Document,
  fieldsOf,
  hashesOf,
  keysOf,
  kinds,
  referenceTo,
  type Stored,
} from './documents.ts';
import { type Entity, entitiesOf } from './entities.ts';
import { type IamSite, swapDocument } from './iam-site.ts';
import { type StoredRegisters, writesInFlightMax } from './stored-registers.ts';

interface Place {
  readonly entity: Entity;
  readonly name: string;
  /** The entity's documents, and among them the one at `name`. */
  readonly own: readonly Stored[];
  readonly stored: Stored | undefined;
}

export class DocumentWriter {
  private readonly site: IamSite;
  private readonly account: string;
  private readonly registers: StoredRegisters;
  private readonly collected: Collected;
  private readonly entities: ReadonlyMap<string, Entity>;
  private readonly places: readonly Place[];
  private readonly suffixed: readonly Place[];
  /** How documents refer to groups and policies, by ID. */
  private readonly references = new Map<string, string>();
  private readonly unwritten = new Set<string>();

  constructor(site: IamSite, account: string, registers: StoredRegisters, collected: Collected) {
    this.site = site;
    this.account = account;
    this.registers = registers;
    this.collected = collected;
    this.entities = entitiesOf(registers.all);
    this.places = planPlaces(this.entities.values(), collected.documents);
    this.suffixed = this.places.filter(({ entity, name }) => entity.name !== name);
  }

  /** False if another pass is needed: a request interfered, or a name has become free. */
  async write(): Promise<boolean> {
    for (const kind of kinds.toReversed()) {
      const places = this.places.filter(({ entity }) => entity.creation.kind === kind);
      await inParallel(places, writesInFlightMax, (place) => this.writeAt(place));
    }
    const removed = await this.removeLeftovers();
    const mayMove = removed > 0 && this.suffixed.length > 0;
    return this.unwritten.size + this.collected.busy.size === 0 && !mayMove;
  }

  private async writeAt(place: Place): Promise<void> {
    const { site, account } = this;
    const { entity, name, own, stored } = place;
    const { kind } = entity.creation;
    const document = this.documentAt(place);
    const text = JSON.stringify(document);
    if (text !== stored?.text) {
      await this.writeKeys(place);
      const at = { account, kind, row: stored?.row ?? name.toLowerCase() };
      const isWritten =
        !this.collected.busy.has(entity.id) &&
        (await swapDocument(site, at, { from: stored?.text, to: text }));
      site.forget();
      if (!isWritten) this.unwritten.add(entity.id);
      else if (stored === undefined && name !== entity.name)
        site.log.warn({ account, kind, name }, 'an IAM name of another region is taken here');
    }
    const current = this.unwritten.has(entity.id) ? (stored ?? own[0])?.document : document;
    if (current === undefined || (kind !== 'group' && kind !== 'policy')) return;
    this.references.set(entity.id, referenceTo(account, kind, current));
  }

  private documentAt({ entity, name, stored }: Place): Document {
    const referents = new Map<string, string>();
    const fields = entity.document({
      name,
      referenceTo: (id) => {
        const reference = this.references.get(id);
        if (reference !== undefined) referents.set(reference, id);
        return reference;
      },
      find: (id) => this.entities.get(id),
      localize: (text) => this.localize(text, entity.creation.region),
    });
    const content = { ...fields, referents: Object.fromEntries(referents) };
    // The other references are the ARNs of AWS managed policies.
    const hashes = hashesOf(fieldsOf(content, (arn) => arn));
    const suffix = name.slice(entity.name.length);
    const shared = { hashes, seen: entity.seen, ...(suffix !== '' && { suffix }) };
    return { ...content, shared, revision: stored?.document.revision ?? 0 };
  }

  /** A policy that names a user or role of its own region must not mean this region's instead. */
  private localize(text: string, region: string): string {
    const project = ownerId(this.account);
    let result = text;
    for (const { entity, name } of this.suffixed) {
      if (entity.creation.region !== region) continue;
      for (const account of [project, accountNumber(project)]) {
        const prefix = `:iam::${account}:${entity.creation.kind}${entity.path}`;
        result = result.replaceAll(`${prefix}${entity.name}"`, `${prefix}${name}"`);
      }
    }
    return result;
  }

  /**
   * Runs before the document is written, so a deleted key stops working even if requests keep
   * changing the document.
   */
  private async writeKeys({ entity, name, own }: Place): Promise<void> {
    const { store, secrets, log } = this.site;
    const listed = own.flatMap(({ document }) => keysOf(document)).map(({ id }) => id);
    // The key of a busy document may have been deleted here.
    const keys = this.collected.busy.has(entity.id) ? [] : entity.keys();
    // New keys come first, so that a key with a new secret takes the place of its predecessor.
    for (const { id, secret, accessKey } of keys.filter(({ id }) => !listed.includes(id))) {
      const chosen = accessKey === undefined ? {} : { chosen: { accessKey, holder: entity.id } };
      const { account } = this;
      await store.putKey(id, { account, user: name, sealed: secrets.encrypt(secret), ...chosen });
      const holder = accessKey === undefined ? undefined : await findListedKey(store, accessKey);
      if (holder !== undefined && holder.user.id !== entity.id)
        log.warn({ account, accessKey }, 'an IAM access key of another region is taken here');
    }
    for (const id of listed) if (entity.isKeyDeleted(id)) await store.putKey(id, undefined);
  }

  private async removeLeftovers(): Promise<number> {
    const { site, account, unwritten } = this;
    const { busy, documents } = this.collected;
    const places = new Map(this.places.map((place) => [place.entity.id, place]));
    let removed = 0;
    for (const kind of kinds) {
      const mayBeReferredTo = kind === 'group' || kind === 'policy';
      if (mayBeReferredTo && unwritten.size + busy.size > 0) break;
      for (const stored of documents.filter((one) => one.kind === kind)) {
        const { id } = stored.document;
        const place = places.get(id);
        const isMoved = place !== undefined && place.stored !== stored && !unwritten.has(id);
        if (!this.registers.isDeleted(id) && (!isMoved || busy.has(id))) continue;
        for (const key of keysOf(stored.document))
          if (place === undefined) await site.store.putKey(key.id, undefined);
          else await site.store.renameKey(key.id, place.name);
        const texts = { from: stored.text, to: undefined };
        if (await swapDocument(site, { ...stored, account }, texts)) removed++;
        else unwritten.add(id);
        site.forget();
      }
    }
    return removed;
  }
}

/** An entity has its own name if the name is free, and otherwise `NAME@REGION` or `NAME@ID`. */
function planPlaces(entities: Iterable<Entity>, documents: readonly Stored[]): Place[] {
  const byId = Map.groupBy(documents, ({ document }) => document.id);
  const taken = new Set(documents.map(({ kind, row }) => `${kind} ${row.toLowerCase()}`));
  return [...entities].flatMap((entity) => {
    const { kind, region } = entity.creation;
    const own = byId.get(entity.id) ?? [];
    for (const suffix of ['', `@${region}`, `@${entity.id}`]) {
      const name = entity.name + suffix;
      const stored = own.find(({ row }) => row.toLowerCase() === name.toLowerCase());
      const key = `${kind} ${name.toLowerCase()}`;
      if (stored === undefined && taken.has(key)) continue;
      taken.add(key);
      return { entity, name, own, stored };
    }
    return [];
  });
}
