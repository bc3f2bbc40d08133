/** Arabic texts of the pages that the overview does not need. */

import type { ResourceWords } from '../en/resources.ts';
import { access } from './access.ts';
import { alarms } from './alarms.ts';
import { balancers } from './balancers.ts';
import { bareMetal } from './bare-metal.ts';
import { buckets } from './buckets.ts';
import { costs } from './costs.ts';
import { hints } from './hints.ts';
import { networks } from './networks.ts';
import { objectTasks } from './object-tasks.ts';
import { restore } from './restore.ts';
import { secrets } from './secrets.ts';
import { security } from './security.ts';
import { shares } from './shares.ts';
import { stacks } from './stacks.ts';
import { volumes } from './volumes.ts';
import { vpn } from './vpn.ts';

export const words: ResourceWords = {
  access,
  alarms,
  balancers,
  bareMetal,
  buckets,
  costs,
  hints,
  networks,
  restore,
  objectTasks,
  secrets,
  security,
  shares,
  stacks,
  volumes,
  vpn,
};
