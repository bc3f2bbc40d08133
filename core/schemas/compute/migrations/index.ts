/** The compute service's migrations in order. */
import type { ModuleMigrations } from '#core/state';
import { createComputeTables } from './0001-compute.ts';
import { addGenerations } from './0002-generations.ts';
import { addMembers } from './0003-members.ts';
import { addPasswords } from './0004-passwords.ts';
import { addProviders } from './0005-providers.ts';
import { addSwaps } from './0006-swaps.ts';
import { addFiles } from './0007-files.ts';
import { addConsoleAuthorization } from './0008-console-standing.ts';
import { addDiskImages } from './0009-disk-images.ts';
import { addRetirement } from './0010-retirement.ts';
import { addDrivers } from './0011-drivers.ts';
import { addDefaults } from './0012-defaults.ts';
import { createUndoPoints } from './0013-undo-points.ts';
import { addFirmware } from './0014-firmware.ts';

export const computeMigrations: ModuleMigrations = {
  room: 'compute',
  steps: [
    { number: 1, name: 'compute', apply: createComputeTables },
    { number: 2, name: 'generations', apply: addGenerations },
    { number: 3, name: 'members', apply: addMembers },
    { number: 4, name: 'passwords', apply: addPasswords },
    { number: 5, name: 'providers', apply: addProviders },
    { number: 6, name: 'swaps', apply: addSwaps },
    { number: 7, name: 'files', apply: addFiles },
    { number: 8, name: 'console-standing', apply: addConsoleAuthorization },
    { number: 9, name: 'disk-images', apply: addDiskImages },
    { number: 10, name: 'retirement', apply: addRetirement },
    { number: 11, name: 'drivers', apply: addDrivers },
    { number: 12, name: 'defaults', apply: addDefaults },
    { number: 13, name: 'undo-points', apply: createUndoPoints },
    { number: 14, name: 'firmware', apply: addFirmware },
  ],
};
