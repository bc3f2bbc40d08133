/** Users, groups, roles and policies of a project, and users' access keys. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Records } from '#objects';
import { EntityStore } from './entity-store.ts';

const Texts = Type.Record(Type.String(), Type.String());

const common = {
  name: Type.String(),
  id: Type.String(),
  path: Type.String(),
  createdMs: Type.Number(),
};

const holder = {
  ...common,
  policies: Texts,
  /** The ARNs of managed policies. */
  attached: Type.Array(Type.String()),
};

const UserDocument = Type.Object({
  ...holder,
  keys: Type.Array(
    Type.Object({ id: Type.String(), createdMs: Type.Number(), active: Type.Boolean() }),
  ),
  groups: Type.Optional(Type.Array(Type.String())),
  tags: Type.Optional(Texts),
});
export type User = Static<typeof UserDocument>;

const GroupDocument = Type.Object(holder);
export type Group = Static<typeof GroupDocument>;

const RoleDocument = Type.Object({
  ...holder,
  trust: Type.String(),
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
});
export type StoredKey = Static<typeof KeyDocument>;

export class IamStore {
  readonly users: EntityStore<typeof UserDocument>;
  readonly groups: EntityStore<typeof GroupDocument>;
  readonly roles: EntityStore<typeof RoleDocument>;
  readonly policies: EntityStore<typeof PolicyDocument>;
  private readonly records: Records;

  constructor(records: Records) {
    this.records = records;
    this.users = new EntityStore({ records, kind: 'iam-user', word: 'User', schema: UserDocument });
    this.groups = new EntityStore({
      records,
      kind: 'iam-group',
      word: 'Group',
      schema: GroupDocument,
    });
    this.roles = new EntityStore({ records, kind: 'iam-role', word: 'Role', schema: RoleDocument });
    this.policies = new EntityStore({
      records,
      kind: 'iam-policy',
      word: 'Policy',
      schema: PolicyDocument,
    });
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

  async putKey(accessKey: string, key: StoredKey | undefined): Promise<void> {
    await this.records.update(accessKeyRecord(accessKey), () => key && JSON.stringify(key));
  }

  async renameKey(accessKey: string, user: string): Promise<void> {
    const key = await this.findKey(accessKey);
    if (key !== undefined) await this.putKey(accessKey, { ...key, user });
  }
}

function accessKeyRecord(accessKey: string) {
  return { kind: 'iam-key', owner: accessKey, name: '' };
}
