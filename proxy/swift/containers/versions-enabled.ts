/** `X-Versions-Enabled`: whether a container keeps the versions of its objects. */

import {
  type Container,
  type Fields,
  versioningField,
  versioningOf,
  withVersioning,
} from '#objects';
import type { Exchange } from '../../exchange.ts';
import { refusal } from '../refusal.ts';
import { headerOf, type OperationServices } from '../swift-request.ts';
import { isTrue } from '../text.ts';

const enabledHeader = 'x-versions-enabled';

export const hasVersioningHeader = (exchange: Exchange): boolean =>
  headerOf(exchange, enabledHeader) !== undefined;

export function applyVersioning(
  exchange: Exchange,
  system: Fields,
  services: OperationServices,
): Fields {
  const header = headerOf(exchange, enabledHeader);
  if (header === undefined) return system;
  if (!services.offers.has('versioned-writes'))
    throw refusal('precondition-failed', 'Object versioning is disabled');
  if (isTrue(header)) return withVersioning(system, 'enabled');
  // A container that was never versioned cannot be suspended.
  return versioningField in system ? withVersioning(system, 'suspended') : system;
}

export function writeVersioning(
  headers: Record<string, string | number>,
  container: Container,
): void {
  const state = versioningOf(container);
  if (state !== 'off') headers['X-Versions-Enabled'] = state === 'enabled' ? 'True' : 'False';
}
