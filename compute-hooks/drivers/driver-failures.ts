/** Failures that several drivers report. */

import { Failure } from '#common';

export const guestOff = (id: string): Failure =>
  new Failure('conflict', 'guest-off', 'The server is not running. Start it first', {
    facts: { id },
  });

export const memoryMissing = (): Failure =>
  new Failure(
    'missing',
    'memory-missing',
    'The saved memory of the suspended server is missing on its host. Hard reboot the server',
  );

export const noMirror = (): Failure =>
  new Failure(
    'conflict',
    'no-mirror',
    'The copy of the volume is no longer running. Start the volume swap again',
  );
