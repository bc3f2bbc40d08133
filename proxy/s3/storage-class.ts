/** Storage classes. `proxy.classPolicies` maps them to policies; the default is the container's. */

import { type Fields, storageClassField } from '#objects';
import { S3Failure } from './reply/s3-failure.ts';
import type { S3Settings } from './settings.ts';

export const standardClass = 'STANDARD';

export function checkStorageClass(
  name: string,
  settings: Pick<S3Settings, 'storageClasses'>,
): void {
  if (name !== standardClass && !settings.storageClasses.includes(name))
    throw new S3Failure('InvalidStorageClass', { details: { StorageClassRequested: name } });
}

/** The standard class is not stored. */
export function storageClassFields(
  name: string | undefined,
  settings: Pick<S3Settings, 'storageClasses'>,
): Fields {
  if (name === undefined) return {};
  checkStorageClass(name, settings);
  return name === standardClass ? {} : { [storageClassField]: name };
}

export function storageClassOf(system: Fields): string {
  return system[storageClassField] ?? standardClass;
}
