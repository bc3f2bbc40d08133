import type { ModuleMigrations } from '#core/state';
import { createStackTables } from './0001-stacks.ts';
import { createDeployments } from './0002-deployments.ts';
import { addCommits } from './0003-commits.ts';
import { addAuthors } from './0004-authors.ts';

export const orchestrationMigrations: ModuleMigrations = {
  room: 'orchestration',
  steps: [
    { number: 1, name: 'stacks', apply: createStackTables },
    { number: 2, name: 'deployments', apply: createDeployments },
    { number: 3, name: 'commits', apply: addCommits },
    { number: 4, name: 'authors', apply: addAuthors },
  ],
};
