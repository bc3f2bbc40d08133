/** What a member's data plane loads of the network module. It leaves out the API and the database. */
export { firstFreeRange } from '../../addresses/free-range.ts';
export { physicalNetworksOf } from '../physical.ts';
export type { NetworkHost } from '../serve-host.ts';
export { openMemberNetwork } from './serve-member.ts';
