/** Gateways that cooperate in a cluster. A single machine never loads this code. */
export { acceptRelay } from './nbd-relay.ts';
export { PeerRouter } from './peer-router.ts';
