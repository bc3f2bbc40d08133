/** One page of a phase of a bucket's lifecycle pass. */
import type { Container, Marker } from '#objects';
import type { LifecycleRule } from '../config/lifecycle.ts';

export interface PhasePage {
  readonly container: Container;
  readonly rules: readonly LifecycleRule[];
  readonly marker: Marker;
}
