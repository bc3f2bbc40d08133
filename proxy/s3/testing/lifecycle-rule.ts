import type { LifecycleFilter, LifecycleRule } from '../config/lifecycle.ts';

/** A rule that has only these actions and filters. */
export const ruleOf = (
  actions: Partial<LifecycleRule>,
  filter: Partial<LifecycleFilter> = {},
): LifecycleRule => ({
  id: 'r',
  enabled: true,
  shown: '',
  filter: { prefix: '', tags: [], sizeAbove: undefined, sizeBelow: undefined, ...filter },
  expiration: undefined,
  expiredMarkers: false,
  noncurrentDays: undefined,
  newerNoncurrent: undefined,
  abortDays: undefined,
  transitions: [],
  noncurrentTransitions: [],
  ...actions,
});
