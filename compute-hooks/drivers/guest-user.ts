/**
 * Each guest's process has its own UID, so an escape from the VM reaches no other guest or user.
 * The range is one that distributions leave free, and needs no accounts.
 */
const firstUser = 0x7000_0000;
const digits = 7;

/** Derived from the ID, so it is the same on every host and known before the process starts. */
export const guestUser = (guestId: string): number =>
  firstUser + Number.parseInt(guestId.slice(-digits), 16);
