/**
 * Restored objects keep their age, and a lifecycle rule may be what caused the loss. So the restore
 * of a cloud holds the rules of imported buckets until the operator has finished the review.
 */
import type { Container } from '../containers/container-service.ts';
import { hasImport } from '../import/import-service.ts';
import type { Records } from '../records.ts';

const key = { kind: 'backup', owner: 'cloud', name: 'lifecycle-hold' };

export const holdLifecycle = (records: Records): Promise<void> => records.put(key, 'held');

export const releaseLifecycle = (records: Records): Promise<void> =>
  records.update(key, () => undefined, { frees: true });

export const isLifecycleHeld = async (records: Records, container: Container): Promise<boolean> =>
  hasImport(container) && (await records.find(key)) !== undefined;
