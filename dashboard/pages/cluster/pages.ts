/** The pages that are loaded with the overview. */
export { LargestPage } from './largest.tsx';
export { Outage } from './outage.tsx';
export { Overview } from './overview.tsx';
