/** The operators' pages, fetched together by the first of them that is opened. */
export { Audit } from './audit.tsx';
export { Flavors } from './flavors.tsx';
export { HealthPage } from './health.tsx';
export { Hosts } from './hosts.tsx';
export { People } from './projects.tsx';
