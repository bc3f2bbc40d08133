import type { ModuleMigrations } from '#core/state';
import { createMeteringTables } from './0001-metering.ts';
import { addLabelledType } from './0002-labels.ts';
import { indexByProject } from './0003-by-project.ts';
import { indexByGroup } from './0004-by-group.ts';

export const meteringMigrations: ModuleMigrations = {
  room: 'metering',
  steps: [
    { number: 1, name: 'metering', apply: createMeteringTables },
    { number: 2, name: 'labels', apply: addLabelledType },
    { number: 3, name: 'by-project', apply: indexByProject },
    { number: 4, name: 'by-group', apply: indexByGroup },
  ],
};
