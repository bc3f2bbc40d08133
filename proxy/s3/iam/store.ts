/** Users, groups, roles and policies of a project, and users' access keys. */
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Records } from '#objects';
import { EntityStore } from './entity-store.ts';
import { Grounds, type Sharing, SharingRecords } from './sharing-records.ts';

const Texts = Type.Record(Type.String(), Type.String());

const common = {
  name: Type.String(),
  id: Type.String(),
  path: Type.String(),
  createdMs: Type.Number(),
  /** Counts the changes by requests, so that a compare-and-set notices a change that was undone. */
  revision: Type.Optional(Type.Number()),
  /** Not checked, because every request of a role's session reads it. */
  shared: Type.Optional(Type.Unsafe<Sharing>(Type.Unknown())),
};

const holder = {
  ...common,
  policies: Texts,
  /** The ARNs of managed policies. */
  attached: Type.Array(Type.String()),
  /** The IDs that group names and policy ARNs meant when added. Another region may rename them. */
  referents: Type.Optional(Texts),
};

const KeyTerms = Type.Object({
  name: Type.Optional(Type.String()),
  description: Type.Optional(Type.String()),
  expiresMs: Type.Optional(Type.Number()),
  /** Limits the user's permissions, like a session policy. */
  policy: Type.Optional(Type.String()),
  /** An administrator of the cloud has suspended the key, and the project cannot activate it. */
  isSuspended: Type.Optional(Type.Boolean()),
});
/** Undefined removes a field, since JSON omits it. */
export type KeyTerms = {
  readonly [Field in keyof Static<typeof KeyTerms>]?: Static<typeof KeyTerms>[Field] | undefined;
};

const KeyEntry = Type.Object({
  id: Type.String(),
  createdMs: Type.Number(),
  active: Type.Boolean(),
  /** The name that the caller chose. Otherwise requests use the ID. */
  accessKey: Type.Optional(Type.String()),
  ...KeyTerms.properties,
});
export type Key = Omit<Static<typeof KeyEntry>, keyof KeyTerms> & KeyTerms;

export const accessKeyOf = (key: Key): string => key.accessKey ?? key.id;

export const termsOf = ({
  name,
  description,
  expiresMs,
  policy,
  isSuspended,
}: KeyTerms): KeyTerms => ({
  name,
  description,
  expiresMs,
  policy,
  ...(isSuspended && { isSuspended }),
});

/** A disabled user's keys are refused, and a disabled group's members are denied everything. */
const disabled = Type.Optional(Type.Boolean());

const UserDocument = Type.Object({
  ...holder,
  disabled,
  keys: Type.Array(Type.Unsafe<Key>(KeyEntry)),
  groups: Type.Optional(Type.Array(Type.String())),
  tags: Type.Optional(Texts),
});
export type User = Static<typeof UserDocument>;

const GroupDocument = Type.Object({ ...holder, disabled });
export type Group = Static<typeof GroupDocument>;

const RoleDocument = Type.Object({
  ...holder,
  trust: Type.String(),
  /** To whom the names in `trust` are bound, as JSON. */
  trustHolders: Type.Optional(Type.String()),
  maxSessionS: Type.Number(),
  description: Type.String(),
  tags: Type.Optional(Texts),
});
export type Role = Static<typeof RoleDocument>;

const PolicyDocument = Type.Object({
  ...common,
  updatedMs: Type.Number(),
  description: Type.String(),
  /** The number of the default version. */
  used: Type.Number(),
  /** The highest version number ever assigned. Numbers are not reused. */
  last: Type.Number(),
  versions: Type.Array(
    Type.Object({ number: Type.Number(), createdMs: Type.Number(), text: Type.String() }),
  ),
  tags: Type.Optional(Texts),
});
export type Policy = Static<typeof PolicyDocument>;

const KeyDocument = Type.Object({
  account: Type.String(),
  user: Type.String(),
  sealed: Type.String(),
  /** What authorized the key's creation, until its origin is in a register. */
  grounds: Type.Optional(Grounds),
  /** With `grounds`: the region had shared IAM before, and had no peer at the creation. */
  wasAlone: Type.Optional(Type.Boolean()),
  /** The name that the caller chose, and the ID of the user. */
  chosen: Type.Optional(Type.Object({ accessKey: Type.String(), holder: Type.String() })),
});
export type StoredKey = Static<typeof KeyDocument>;

/** The keys of one chosen name, in their order of precedence. */
const KeyIndex = Type.Array(Type.Object({ id: Type.String(), holder: Type.String() }));
type KeyIndex = Static<typeof KeyIndex>;

/** The registers that are in force for these fields, which are those of `regions/documents.ts`. */
export function groundsIn(entity: User | Group | Role | Policy, ...fields: string[]): Grounds {
  const seen = entity.shared?.seen ?? {};
  return Object.fromEntries(fields.map((field) => [`${entity.id} ${field}`, seen]));
}

/** Records the ID that a reference means, and forgets the IDs of references that are gone. */
export function withReferent<T extends Pick<User, 'attached' | 'groups' | 'referents'>>(
  holder: T,
  reference: string,
  id: string,
): T {
  const present = [...holder.attached, ...(holder.groups ?? [])];
  const all = Object.entries({ ...holder.referents, [reference]: id });
  return { ...holder, referents: Object.fromEntries(all.filter(([to]) => present.includes(to))) };
}

export const referentOf = ({ referents = {} }: Pick<User, 'referents'>, reference: string) =>
  Object.hasOwn(referents, reference) ? referents[reference] : undefined;

export class IamStore {
  readonly users: EntityStore<User>;
  readonly groups: EntityStore<Group>;
  readonly roles: EntityStore<Role>;
  readonly policies: EntityStore<Policy>;
  readonly sharing: SharingRecords;
  readonly records: Records;

  constructor(records: Records) {
    this.records = records;
    this.sharing = new SharingRecords(records);
    const optionsOf = <S extends TSchema>(word: string, schema: S) => ({
      records,
      sharing: this.sharing,
      kind: `iam-${word.toLowerCase()}`,
      word,
      check: (value: unknown) => Value.Parse(schema, value),
    });
    this.users = new EntityStore(optionsOf('User', UserDocument));
    this.groups = new EntityStore(optionsOf('Group', GroupDocument));
    this.roles = new EntityStore(optionsOf('Role', RoleDocument));
    this.policies = new EntityStore(optionsOf('Policy', PolicyDocument));
  }

  async noteNumber(number: string, project: string): Promise<void> {
    const recordKey = { kind: 'iam-account-number', owner: number, name: project };
    if ((await this.records.find(recordKey)) === undefined)
      await this.records.update(recordKey, () => project);
  }

  /** Undefined also in the rare case that two projects have the same number. */
  async findNumbered(number: string): Promise<string | undefined> {
    if (!/^\d{12}$/.test(number)) return undefined;
    const of = { kind: 'iam-account-number', owner: number };
    const { entries } = await this.records.list(of, { limit: 2 });
    return entries.length === 1 ? entries[0]?.name : undefined;
  }

  async findKey(accessKey: string): Promise<StoredKey | undefined> {
    const text = await this.records.find(accessKeyRecord(accessKey));
    return text === undefined ? undefined : Value.Parse(KeyDocument, JSON.parse(text));
  }

  /** Undefined deletes the key. The index of chosen names follows. */
  async putKey(id: string, key: StoredKey | undefined): Promise<void> {
    const { chosen } = key ?? (await this.findKey(id)) ?? {};
    if (chosen !== undefined)
      await this.records.update(
        keyIndexRecord(chosen.accessKey),
        (text) => {
          const index = parseIndex(text).filter((entry) => entry.id !== id);
          // A new secret keeps the holder's precedence.
          const at = index.findIndex(({ holder }) => holder === chosen.holder);
          if (key) index.splice(at < 0 ? index.length : at, 0, { id, holder: chosen.holder });
          return index.length === 0 ? undefined : JSON.stringify(index);
        },
        { frees: key === undefined },
      );
    await this.records.update(accessKeyRecord(id), () => key && JSON.stringify(key));
  }

  async idsOfChosen(accessKey: string): Promise<string[]> {
    return parseIndex(await this.records.find(keyIndexRecord(accessKey))).map(({ id }) => id);
  }

  /** Has no effect on a deleted key. */
  async changeKey(accessKey: string, next: (present: StoredKey) => StoredKey): Promise<void> {
    await this.records.update(
      accessKeyRecord(accessKey),
      (text) => text && JSON.stringify(next(Value.Parse(KeyDocument, JSON.parse(text)))),
    );
  }

  renameKey(accessKey: string, user: string): Promise<void> {
    return this.changeKey(accessKey, (key) => ({ ...key, user }));
  }
}

const keyIndexRecord = (owner: string) => ({ kind: 'iam-key-name', owner, name: '' });

const parseIndex = (text = '[]'): KeyIndex => Value.Parse(KeyIndex, JSON.parse(text));

function accessKeyRecord(accessKey: string) {
  return { kind: 'iam-key', owner: accessKey, name: '' };
}
