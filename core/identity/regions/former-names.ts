/** Names that a region join changed. They keep working within that region, for its clients. */
import type { Db, FormerName } from '../tables.ts';

/** The name of a cloud that has joined no other, and afterwards an alias of the local region. */
export const regionId = 'RegionOne';

/** Present from a join until the home region's rows have arrived. */
export const awaitingUsers: FormerName = { kind: 'region', name: '', id: '', new_name: '' };

interface Named {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly domain?: Named | undefined;
}

export class FormerNames {
  private ids = new Map<string, string>();

  async reload(db: Db): Promise<void> {
    const rows = await db.selectFrom('identity_former_name').selectAll().execute();
    this.ids = new Map(rows.map(({ kind, name, id }) => [`${kind} ${name}`, id]));
  }

  get region(): string {
    return this.find('region', regionId) ?? regionId;
  }

  get isJoined(): boolean {
    return this.region !== regionId;
  }

  get hasUsers(): boolean {
    return this.find(awaitingUsers.kind, awaitingUsers.name) === undefined;
  }

  /** Whether the join renamed the project with this ID. */
  isRenamedProject(id: unknown): boolean {
    return [...this.ids].some(([name, known]) => known === id && name.startsWith('project '));
  }

  /** Users and projects are those of the default domain. */
  find(kind: FormerName['kind'], name: string | undefined): string | undefined {
    return name === undefined ? undefined : this.ids.get(`${kind} ${name}`);
  }

  /** Resolves a name as before the join; undefined if the join did not change it. */
  resolve(kind: 'user' | 'project', { id, name, domain }: Named): Named | undefined {
    if (id !== undefined || domain === undefined) return undefined;
    const domainId = domain.id === undefined ? this.find('domain', domain.name) : undefined;
    if (domainId !== undefined) return { name, domain: { id: domainId } };
    const isDefault = domain.id === undefined ? domain.name === 'Default' : domain.id === 'default';
    const formerId = isDefault ? this.find(kind, name) : undefined;
    return formerId === undefined ? undefined : { id: formerId };
  }

  /** Roles of one name were merged, but stored delegations still have the former role IDs. */
  withMergedRoles(delegation: string): string {
    return this.isJoined
      ? delegation.replace(/\b[0-9a-f]{32}\b/g, (id) => this.find('role', id) ?? id)
      : delegation;
  }
}
