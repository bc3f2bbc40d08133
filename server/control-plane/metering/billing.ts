/** Opens the billing service and its budget checks. */
import type { MountableService } from '#cloud/api';
import {
  BillingCore,
  billingService,
  budgetWatch,
  doubtfulPriceBooks,
  hourlyPrice,
} from '#cloud/billing';
import { authenticatorFor } from '#cloud/identity';
import type { HourlyPrice } from '#cloud/orchestration';
import { type DoubtfulSource, startWorker, systemClock, threadPool, type Undo } from '#common';
import type { RoleContext } from '../../process/context.ts';
import type { Controller } from '../controller.ts';

const budgetCheckEveryMs = 900_000;

export interface Billing {
  readonly service: MountableService;
  readonly hourlyPrice: HourlyPrice;
  readonly doubtfulPriceBooks: DoubtfulSource;
}

export function openBilling(
  { state, events, identity }: Pick<Controller, 'state' | 'events' | 'identity'>,
  { log, random }: Pick<RoleContext, 'log' | 'random'>,
  opened: Undo,
): Billing {
  const common = { clock: systemClock, log: log.child({ room: 'billing' }) };
  const core = new BillingCore({ pool: threadPool, state, events, random, ...common });
  const options = { ...common, restRatio: 1, idleMs: budgetCheckEveryMs };
  const watch = startWorker(budgetWatch(core), options);
  opened.add(() => watch.stop());
  return {
    service: billingService(core, authenticatorFor(identity, 'rating')),
    hourlyPrice: (ids) => hourlyPrice(core, ids),
    doubtfulPriceBooks: (signal) => doubtfulPriceBooks(core, signal),
  };
}
