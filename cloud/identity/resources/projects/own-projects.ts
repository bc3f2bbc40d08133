/**
 * Protects the default domain and the project `service`. The cloud finds that project by its name,
 * and keeps images and the data of volumes under its ID, which a new project would not have.
 */
import { forbidden } from '../../failures.ts';
import type { ProjectRow } from '../../tables.ts';
import { defaultDomainId } from './domain-rows.ts';

const isService = ({ domain_id, name }: ProjectRow): boolean =>
  domain_id === defaultDomainId && name === 'service';

const serviceNeeded = (verb: string) =>
  forbidden(
    `The project service holds the data of images and volumes, so it cannot be ${verb}. To free its space, delete those instead.`,
  );

/** Returns `after`. A domain can also be changed through the routes of projects. */
export function checkedChange(before: ProjectRow, after: ProjectRow): ProjectRow {
  if (after.id === defaultDomainId && after.enabled === 0)
    throw forbidden(
      'The default domain cannot be disabled. Disable its users or projects instead.',
    );
  if (isService(before) && !isService(after)) throw serviceNeeded('renamed');
  return after;
}

export function refuseOwnRemoval(row: ProjectRow): void {
  if (isService(row)) throw serviceNeeded('deleted');
  // Only the joined region knows this project's ID, and it finds the project under any name.
  if (row.domain_id === defaultDomainId && row.name.startsWith('service@'))
    throw forbidden(
      `The project ${row.name} holds the data of a joined region's images and volumes. If there is no such region, rename the project and then delete it.`,
    );
}
