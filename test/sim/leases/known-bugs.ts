/** Planted bugs of host leases and fencing. */
import type { Bug } from '../bug.ts';

const bug = (name: string, file: string, edit: { from: string; to: string }): Bug => ({
  ...edit,
  name,
  only: 'leases',
  file: `compute-hooks/availability/${file}.ts`,
});

export const leaseBugs: readonly Bug[] = [
  bug('a lease counts from the answer', 'lease-holder', {
    from: 'startMs + pauseMs',
    to: 'clock.monotonicMs() + pauseMs',
  }),
  bug('a renewal lifts the fence', 'lease-holder', {
    from: "? 'fenced' : 'alive'",
    to: "? 'alive' : 'alive'",
  }),
  bug('a planned stop lifts the fence', 'lease-holder', {
    from: "present.state === 'fenced' ? undefined",
    to: 'false ? undefined',
  }),
  bug('a late readmission applies', 'lease-holder', { from: ' && lease.fence === fence', to: '' }),
  bug('a deposed controller readmits', 'lease-holder', { from: ' && lease.term <= term', to: '' }),
  bug('fencing without a comparison', 'lease-monitor', {
    from: 'present?.renewals !== seen.renewals || ',
    to: '',
  }),
  bug('an outage of the observer counts', 'lease-monitor', {
    from: 'this.isCurrent() ? this.observed : undefined',
    to: 'this.observed',
  }),
  bug('a stopped host is evacuated', 'host-recovery', {
    from: "lease.state === 'stopped' && !isRemoved",
    to: 'false',
  }),
];
