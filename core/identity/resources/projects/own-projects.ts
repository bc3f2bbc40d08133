/**
 * Protects the default domain and the projects `admin` and `service`. The cloud finds them by name,
 * and keeps data under their IDs, which new projects would not have.
 */
import { forbidden } from '../../failures.ts';
import type { ProjectRow } from '../../tables.ts';
import { defaultDomainId } from './domain-rows.ts';

const contents = new Map([
  ['service', 'the data of images and volumes'],
  ['admin', "the administrator's credentials, buckets and volumes"],
]);

/** Unlike an email address, a region's name has no dot. */
const withoutRegion = (name: string): string => name.replace(/@[^.]*$/, '');

/** Any region's `service`, and a joined region's `admin`, whose rights depend on its name. */
export const isClosedToManagers = ({ domain_id, name }: ProjectRow): boolean =>
  domain_id === defaultDomainId && name !== 'admin' && contents.has(withoutRegion(name));

function refuseIfOwn({ domain_id, name }: ProjectRow, verb: string): void {
  if (domain_id !== defaultDomainId || !contents.has(name)) return;
  throw forbidden(
    `The project ${name} holds ${contents.get(name)}, so it cannot be ${verb}. Change or delete those instead.`,
  );
}

/** Returns `after`. A domain can also be changed through the routes of projects. */
export function checkedChange(before: ProjectRow, after: ProjectRow): ProjectRow {
  if (after.id === defaultDomainId && after.enabled === 0)
    throw forbidden(
      'The default domain cannot be disabled. Disable its users or projects instead.',
    );
  if (after.name !== before.name) refuseIfOwn(before, 'renamed');
  if (before.name === 'admin' && after.enabled < before.enabled) refuseIfOwn(before, 'disabled');
  return after;
}

export function refuseOwnRemoval(row: ProjectRow): void {
  refuseIfOwn(row, 'deleted');
  // Only the joined region knows this project's ID, and it finds the project under any name.
  const held = contents.get(withoutRegion(row.name));
  if (row.domain_id === defaultDomainId && held !== undefined)
    throw forbidden(
      `The project ${row.name} holds ${held} for a joined region. If there is no such region, rename the project and then delete it.`,
    );
}
