/** Read-only access to a domain's users and groups in LDAP, with Keystone's `ldap` options. */
import type { Client, SearchOptions } from 'ldapts';
import type { Config } from '../resources/projects/domain-config-options.ts';
import { Connection } from './connection.ts';
import { EnabledGroup } from './enabled-group.ts';
import { type DirectoryUser, type Entry, escaped, valuesOf } from './entries.ts';
import { Options } from './options.ts';

export interface DirectoryGroup {
  readonly externalId: string;
  readonly name: string;
  readonly description: string | undefined;
}

export interface DirectoryListing {
  readonly users: readonly DirectoryUser[];
  /** False if the search hit a size limit, so that missing users may still exist. */
  readonly isWhole: boolean;
}

/** Within the default size limits: 500 in OpenLDAP, 1,000 in Active Directory. */
const pageSize = 500;
/** Bounds the memory of a listing. */
const usersMax = 200_000;

export class Directory {
  private readonly options: Options;
  private readonly connection: Connection;
  private readonly enabledGroup: EnabledGroup | undefined;

  constructor(config: Config, defaults: Config) {
    this.options = new Options(config, defaults);
    this.connection = new Connection(this.options);
    if (this.options.flag('user_enabled_emulation'))
      this.enabledGroup = new EnabledGroup(this.options, this.treeOf('user'));
  }

  findByName(name: string): Promise<DirectoryUser | undefined> {
    return this.findUser('user_name_attribute', name);
  }

  findById(externalId: string): Promise<DirectoryUser | undefined> {
    return this.findUser('user_id_attribute', externalId);
  }

  proves(user: DirectoryUser, password: string): Promise<boolean> {
    return this.connection.proves(user.dn, password);
  }

  list(): Promise<DirectoryListing> {
    return this.connection.read(async (client) => {
      const { entries, isWhole } = await this.search(client, 'user', '', usersMax);
      const users = entries.flatMap((entry) => this.userIn(entry) ?? []);
      const known = await this.enabledGroup?.mark(client, users);
      return { users: known ?? users, isWhole };
    });
  }

  groupsOf(user: DirectoryUser): Promise<DirectoryGroup[]> {
    const member = this.options.flag('group_members_are_ids') ? user.externalId : user.dn;
    const filter = `(${this.options.text('group_member_attribute')}=${escaped(member)})`;
    return this.connection.read(async (client) => {
      const { entries } = await this.search(client, 'group', filter, usersMax);
      const isPlain = this.options.list('group_attribute_ignore').includes('description');
      return entries.flatMap((entry) => {
        const externalId = this.valueOf(entry, 'group_id_attribute');
        const name = this.valueOf(entry, 'group_name_attribute');
        if (externalId === undefined || name === undefined) return [];
        const description = isPlain ? undefined : this.valueOf(entry, 'group_desc_attribute');
        return [{ externalId, name, description }];
      });
    });
  }

  private findUser(attribute: string, value: string): Promise<DirectoryUser | undefined> {
    const filter = `(${this.options.text(attribute)}=${escaped(value)})`;
    return this.connection.read(async (client) => {
      const { entries } = await this.search(client, 'user', filter, 2);
      const [entry, another] = entries;
      // An ambiguous name matches no user.
      if (entry === undefined || another !== undefined) return undefined;
      const user = this.userIn(entry);
      if (user === undefined || this.enabledGroup === undefined) return user;
      return { ...user, enabled: await this.enabledGroup.has(client, user) };
    });
  }

  private async search(client: Client, kind: 'user' | 'group', filter: string, max: number) {
    const { SizeLimitExceededError } = await import('ldapts');
    const own = this.options.text(`${kind}_filter`);
    const configured = Number(this.options.text('page_size'));
    const options: SearchOptions = {
      scope: this.options.text('query_scope') === 'sub' ? 'sub' : 'one',
      filter: `(&(objectClass=${this.options.text(`${kind}_objectclass`)})${own}${filter})`,
      paged: { pageSize: configured > 0 ? configured : pageSize },
    };
    const entries: Entry[] = [];
    try {
      for await (const page of client.searchPaginated(this.treeOf(kind), options)) {
        entries.push(...page.searchEntries);
        if (entries.length >= max) return { entries, isWhole: false };
      }
      return { entries, isWhole: true };
    } catch (error) {
      if (error instanceof SizeLimitExceededError) return { entries, isWhole: false };
      throw error;
    }
  }

  private treeOf(kind: 'user' | 'group'): string {
    const tree = this.options.text(`${kind}_tree_dn`);
    const folder = kind === 'user' ? 'Users' : 'UserGroups';
    return tree === '' ? `ou=${folder},${this.options.text('suffix')}` : tree;
  }

  private userIn(entry: Entry): DirectoryUser | undefined {
    const externalId = this.valueOf(entry, 'user_id_attribute');
    const name = this.valueOf(entry, 'user_name_attribute');
    if (externalId === undefined || name === undefined) return undefined;
    const ignored = this.options.list('user_attribute_ignore');
    const mapped = (field: string, option: string) =>
      ignored.includes(field) ? undefined : this.valueOf(entry, option);
    return {
      dn: entry.dn,
      externalId,
      name,
      email: mapped('email', 'user_mail_attribute'),
      description: mapped('description', 'user_description_attribute'),
      enabled: this.isEnabled(mapped('enabled', 'user_enabled_attribute')),
    };
  }

  /** Reads a boolean, possibly inverted, or with a mask Active Directory's "disabled" bit. */
  private isEnabled(held: string | undefined): boolean {
    const mask = Number(this.options.text('user_enabled_mask'));
    const value = held ?? this.options.text('user_enabled_default');
    if (mask !== 0) return (Number(value) & mask) !== mask;
    const isTrue = /^(true|1|yes)$/i.test(value);
    return this.options.flag('user_enabled_invert') ? !isTrue : isTrue;
  }

  private valueOf(entry: Entry, option: string): string | undefined {
    return valuesOf(entry, this.options.text(option))[0];
  }
}
