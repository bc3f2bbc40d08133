/** The network code that a member's data plane loads, without the API and the database. */
export { firstFreeRange } from '../../addresses/free-range.ts';
export type { NetworkHost } from '../serve-host.ts';
export { openMemberNetwork } from './serve-member.ts';
