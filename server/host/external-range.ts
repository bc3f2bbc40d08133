/** Moved. */
export { refuseTakenRange } from '#cloud/network/machine/external-range';
export { guestPortsOf } from './guest-ports.ts';
