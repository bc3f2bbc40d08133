/** Keystone's `user_enabled_emulation`: only the members of one group are enabled. */
import type { Client } from 'ldapts';
import { type DirectoryUser, escaped, valuesOf } from './entries.ts';
import type { Options } from './options.ts';

export class EnabledGroup {
  private readonly dn: string;
  private readonly objectClass: string;
  private readonly attribute: string;
  private readonly hasIds: boolean;

  constructor(options: Options, userTree: string) {
    const isLikeGroups = options.flag('user_enabled_emulation_use_group_config');
    const named = options.text('user_enabled_emulation_dn');
    this.dn = named === '' ? `cn=enabled_users,${userTree}` : named;
    this.objectClass = isLikeGroups ? options.text('group_objectclass') : 'groupOfNames';
    this.attribute = isLikeGroups ? options.text('group_member_attribute') : 'member';
    this.hasIds = isLikeGroups && options.flag('group_members_are_ids');
  }

  async has(client: Client, user: DirectoryUser): Promise<boolean> {
    return (
      (await this.find(client, `(${this.attribute}=${escaped(this.nameOf(user))})`)) !== undefined
    );
  }

  /** Sets `enabled`. If the server truncates the member list, the rest is checked one by one. */
  async mark(client: Client, users: readonly DirectoryUser[]): Promise<DirectoryUser[]> {
    const group = await this.find(client, '');
    const members = group === undefined ? [] : valuesOf(group, this.attribute);
    const known = new Set(members.map((member) => this.plain(member)));
    const isPart = Object.keys(group ?? {}).some((name) => name.includes(';range='));
    const marked: DirectoryUser[] = [];
    for (const user of users) {
      const isKnown = known.has(this.plain(this.nameOf(user)));
      marked.push({ ...user, enabled: isKnown || (isPart && (await this.has(client, user))) });
    }
    return marked;
  }

  private async find(client: Client, filter: string) {
    const { NoSuchObjectError } = await import('ldapts');
    try {
      const { searchEntries } = await client.search(this.dn, {
        scope: 'base',
        filter: `(&(objectClass=${this.objectClass})${filter})`,
        attributes: [this.attribute],
      });
      return searchEntries[0];
    } catch (error) {
      if (error instanceof NoSuchObjectError) return undefined;
      throw error;
    }
  }

  private readonly nameOf = ({ dn, externalId }: DirectoryUser) => (this.hasIds ? externalId : dn);

  /** Distinguished names are compared ignoring case and spaces. */
  private readonly plain = (name: string) =>
    this.hasIds ? name : name.toLowerCase().replace(/\s*([,=+])\s*/g, '$1');
}
