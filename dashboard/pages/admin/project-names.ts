/** The names of all projects, for administrators. */

import { projects } from '../../api/identity.ts';
import { deletedProjects } from '../../api/project-resources.ts';
import { p } from '../../i18n/overview.ts';
import { useCollection } from '../../live/collection.ts';

/** A deleted project still has usage, costs and buckets. */
export function useProjectNames(): (id: string) => string {
  const present = useCollection(projects) ?? [];
  const deleted = useCollection(deletedProjects) ?? [];
  const names = new Map([
    ...deleted.map(({ id, name }) => [id, p.servers.deleted(name)] as const),
    ...present.map(({ id, name }) => [id, name] as const),
  ]);
  return (id) => names.get(id) ?? id;
}
