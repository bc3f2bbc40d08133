/** Computes documents from registers. Of conflicting values about access, the stricter wins. */
import { commonHolders } from '../../../access/names/holders.ts';
import { managedPolicy } from '../managed-policies.ts';
import type { Vector } from '../sharing-records.ts';
import type { Key, KeyTerms, Policy } from '../store.ts';
import type { Document, Kind } from './documents.ts';
import {
  compareText,
  entityOf,
  fieldOf,
  type Register,
  type Registers,
  valuesOf,
  vectorOf,
} from './registers.ts';
import { allowsNothing, stricterPolicy } from './stricter-policy.ts';

/** The value of the register `entity`. */
export interface Creation {
  readonly kind: Kind;
  readonly createdMs: number;
  readonly region: string;
}

/** The value of a register `key/ID`. */
export interface KeyValue {
  readonly createdMs: number;
  readonly secret: string;
  /** The name that the caller chose. */
  readonly accessKey?: string;
}

type Version = Policy['versions'][number];

/** What a document needs to know of this region. */
export interface Surroundings {
  readonly name: string;
  /** Undefined for a group or policy that has no document. */
  referenceTo(id: string): string | undefined;
  find(id: string): Entity | undefined;
  /** Adapts a policy to the names that users and roles have in this region. */
  localize(text: string): string;
}

const required: Readonly<Record<Kind, readonly string[]>> = {
  user: ['name', 'path'],
  group: ['name', 'path'],
  role: ['name', 'path', 'trust', 'maxSessionS'],
  policy: ['name', 'path', 'default'],
};

/** The oldest first. An entity whose registers have arrived only in part is left out. */
export function entitiesOf(registers: Registers): Map<string, Entity> {
  const entities = [...Map.groupBy(registers, ([name]) => entityOf(name))]
    .flatMap(([id, named]) => {
      const fields = new Map(named.map(([name, register]) => [fieldOf(name), register]));
      const creation = valuesOf(fields.get('entity'))[0] as Creation | undefined;
      const isWhole = creation && required[creation.kind].every((field) => fields.has(field));
      return isWhole ? new Entity(id, creation, fields) : [];
    })
    .sort((a, b) => a.creation.createdMs - b.creation.createdMs || compareText(a.id, b.id));
  return new Map(entities.map((entity) => [entity.id, entity]));
}

function stricterTerms(all: readonly KeyTerms[]): KeyTerms {
  const expiries = all.flatMap(({ expiresMs }) => expiresMs ?? []);
  const policy = stricterPolicy(all.flatMap(({ policy }) => policy ?? []));
  return {
    ...all.at(-1),
    ...(expiries.length > 0 && { expiresMs: Math.min(...expiries) }),
    ...(policy !== null && { policy }),
    ...(all.some(({ isSuspended }) => isSuspended) && { isSuspended: true }),
  };
}

export class Entity {
  readonly id: string;
  readonly creation: Creation;
  private readonly fields: ReadonlyMap<string, Register>;

  constructor(id: string, creation: Creation, fields: ReadonlyMap<string, Register>) {
    this.id = id;
    this.creation = creation;
    this.fields = fields;
  }

  get name(): string {
    return this.latest('name');
  }

  get path(): string {
    return this.latest('path');
  }

  get seen(): Vector {
    return vectorOf(this.fields.values());
  }

  /** The access keys that are not deleted, the oldest first. */
  keys(): (KeyValue & Key)[] {
    return this.each<KeyValue>('key')
      .flatMap(([id, values]) => {
        const [key] = values;
        if (key == null || values.includes(null)) return [];
        const terms = this.values<KeyTerms>(`terms/${id}`).filter((one) => one !== null);
        // Without its terms, which are still to arrive, the key would be unrestricted.
        if (key.accessKey !== undefined && terms.length === 0) return [];
        const states = this.values<boolean>(`active/${id}`);
        const active = states.length > 0 && states.every((one) => one === true);
        return { id, ...key, active, ...stricterTerms(terms) };
      })
      .sort((a, b) => a.createdMs - b.createdMs);
  }

  isKeyDeleted(id: string): boolean {
    return this.values(`key/${id}`).includes(null);
  }

  document(around: Surroundings): Document {
    const { id, path } = this;
    const { kind, createdMs } = this.creation;
    const common = { name: around.name, id, path, createdMs };
    const tags = Object.fromEntries(
      this.each<string>('tag').flatMap(([key, values]) => {
        const value = values.at(-1);
        return value == null ? [] : [[key, value]];
      }),
    );
    const description = this.latest('description');
    if (kind === 'policy') return { ...common, description, tags, ...this.versions(around) };
    const inline = this.inlinePolicies().map(([name, text]) => [name, around.localize(text)]);
    const attached = this.references('attached', around);
    const holder = { ...common, policies: Object.fromEntries(inline), attached };
    const status = this.values('disabled').includes(true) ? { disabled: true } : {};
    if (kind === 'group') return { ...holder, ...status };
    if (kind === 'user') {
      const keys = this.keys().map(({ secret: _, ...key }) => key);
      return { ...holder, ...status, keys, groups: this.references('group', around), tags };
    }
    const trust = around.localize(stricterPolicy(this.values<string>('trust'), true) ?? '');
    const maxSessionS = Math.min(...this.values<number>('maxSessionS').map(Number));
    const holders = commonHolders(
      this.values<string>('trustHolders').filter((one) => one !== null),
    );
    const bound = holders === undefined ? {} : { trustHolders: around.localize(holders) };
    return { ...holder, trust, ...bound, maxSessionS, description, tags };
  }

  private inlinePolicies(): [name: string, text: string][] {
    return this.each<string>('inline').flatMap(([name, texts]): [string, string][] => {
      const text = stricterPolicy(texts);
      return text === null ? [] : [[name, text]];
    });
  }

  /** A removal wins over a concurrent addition, unless the addition only takes rights away. */
  private references(prefix: 'attached' | 'group', around: Surroundings): string[] {
    return this.each<true>(prefix).flatMap(([id, values]) => {
      if (!values.includes(true)) return [];
      if (values.includes(null) && around.find(id)?.onlyDenies(around) !== true) return [];
      return managedPolicy(id) === undefined ? (around.referenceTo(id) ?? []) : id;
    });
  }

  private onlyDenies(around: Surroundings): boolean {
    if (this.creation.kind === 'policy') return allowsNothing(this.defaultVersion().text);
    const attached = this.each<true>('attached').filter(([, values]) => values.includes(true));
    const verdicts = [
      ...this.inlinePolicies().map(([, text]) => allowsNothing(text)),
      ...attached.map(([id]) => around.find(id)?.onlyDenies(around) === true),
    ];
    return verdicts.length > 0 && !verdicts.includes(false);
  }

  /** Conflicting defaults make a further version, which follows them. */
  private defaultVersion(): Version {
    const all = this.values<Version>('default').filter((version) => version !== null);
    const text = stricterPolicy(all.map((version) => version.text)) ?? '';
    const number = Math.max(...all.map((version) => version.number));
    const latestMs = Math.max(...all.map((version) => version.createdMs));
    const isAgreed = all.every((version) => version.text === text);
    return { number, createdMs: isAgreed ? latestMs : latestMs + 0.5, text };
  }

  /** Two regions may have given out one number. The later version then gets the next number. */
  private versions(around: Surroundings): Pick<Policy, 'versions' | 'used' | 'last' | 'updatedMs'> {
    const used = this.defaultVersion();
    const others = this.each<Version>('version')
      .flatMap(([, values]) => (values.includes(null) ? [] : (values.at(-1) ?? [])))
      .filter(({ createdMs }) => createdMs !== used.createdMs);
    let number = 0;
    const versions = [used, ...others]
      .sort((a, b) => a.number - b.number || a.createdMs - b.createdMs)
      .map(({ createdMs, text, ...version }) => {
        number = Math.max(number + 1, version.number);
        return { number, createdMs, text: around.localize(text) };
      });
    return {
      versions,
      used: versions.find(({ createdMs }) => createdMs === used.createdMs)?.number ?? number,
      last: Math.max(number, ...this.values<number>('last').map(Number)),
      updatedMs: Math.max(this.creation.createdMs, ...this.values<number>('updatedMs').map(Number)),
    };
  }

  private latest(field: string): string {
    return this.values<string>(field).at(-1) ?? '';
  }

  /** The name of a field determines its type. */
  private values<T>(field: string): (T | null)[] {
    return valuesOf(this.fields.get(field)) as (T | null)[];
  }

  private each<T>(prefix: string): [key: string, values: (T | null)[]][] {
    return [...this.fields.keys()]
      .filter((field) => field.startsWith(`${prefix}/`))
      .sort()
      .map((field) => [field.slice(prefix.length + 1), this.values<T>(field)]);
  }
}
