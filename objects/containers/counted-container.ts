/** What a count of the objects in a container needs to know about it. */
import { regionsOf } from '../regions/bucket-regions.ts';
import { conflictPrefix } from '../rows/tables.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { Container } from './container-service.ts';

/** What a count needs to know of a container. It is small enough to send with a request. */
export interface CountedContainer extends Pick<Container, 'id' | 'policy'> {
  readonly isVersioned: boolean;
  /** Empty unless the container has copies in other regions. */
  readonly conflictPrefix: string;
}

export function countedOf(container: Container): CountedContainer {
  return {
    id: container.id,
    policy: container.policy,
    isVersioned: versioningOf(container) !== 'off',
    conflictPrefix: regionsOf(container) === undefined ? '' : conflictPrefix(container),
  };
}
