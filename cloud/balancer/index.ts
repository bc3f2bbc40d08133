/** Load balancers over OpenStack's Octavia v2 API. */
export { type Balancers, createBalancers } from './service.ts';
