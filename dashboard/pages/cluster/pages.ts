/** The cluster's pages, which are loaded together. */
export { LargestPage } from './largest.tsx';
export { Machines } from './machines.tsx';
export { Outage } from './outage.tsx';
export { Overview } from './overview.tsx';
