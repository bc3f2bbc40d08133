/**
 * An internal container holds the data of images, or the pins of volumes. Its row is marked, and
 * every change of its settings or objects is refused unless the service that owns it asks.
 */
import { objectFailure } from '../failures.ts';
import type { Container } from './container-service.ts';

export const internalField = 'internal';

export const isInternal = ({ system }: Pick<Container, 'system'>): boolean =>
  internalField in system;

export function refuseInternal(container: Container): void {
  if (!isInternal(container)) return;
  const message = `Bucket ${container.name} is internal: images or volumes need its objects as they are. To free its space, delete those images or volumes`;
  throw objectFailure('container-internal', message, { facts: { container: container.name } });
}
