/** The entry of the thread of own-thread.ts. */

import { Piscina } from 'piscina';
import { systemClock } from '#common';
import { type Outcome, outcomeOf } from '#common/work/task-messages';
import { inThisThread } from './open-transport.ts';
import type { Delivery } from './own-thread.ts';

const transport = inThisThread(Piscina.workerData, systemClock);

export const deliver = ({ document, key }: Delivery): Promise<Outcome> =>
  outcomeOf(() => (document === undefined ? transport.check() : transport.send(document, key)));
