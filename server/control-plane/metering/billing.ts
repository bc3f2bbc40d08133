/** Opens the billing service and its budget checks. */

import {
  BillingCore,
  billingService,
  budgetWatch,
  hourlyPrice,
  invalidPriceBooks,
} from '#cloud/billing';
import type { HourlyPrice } from '#cloud/orchestration';
import { type SuspectDocumentSource, startJob, threadPool } from '#common';
import { serverNames } from '#compute-hooks';
import type { MountableService } from '#core/api';
import { authenticatorFor } from '#core/identity';
import { findProjectName } from '#core/journal';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';

const budgetCheckEveryMs = 900_000;

export interface Billing {
  readonly service: MountableService;
  readonly hourlyPrice: HourlyPrice;
  readonly doubtfulPriceBooks: SuspectDocumentSource;
}

export function openBilling(
  { state, events, identity, audit }: Pick<ControlCore, 'state' | 'events' | 'identity' | 'audit'>,
  { log, observers, random, clock }: ServerContext,
  opened: AsyncDisposableStack,
): Billing {
  const common = { clock, log: log.child({ room: 'billing' }), observers };
  const core = new BillingCore({
    pool: threadPool,
    state,
    events,
    random,
    serverNames: (ids) => serverNames(state, ids),
    directory: {
      findName: (id) => findProjectName(state, audit, id),
      findInternal: () => identity.projectId('service'),
    },
    ...common,
  });
  const options = { ...common, restRatio: 1, idleMs: budgetCheckEveryMs };
  const watch = startJob(budgetWatch(core), options);
  opened.defer(() => watch.stop());
  return {
    service: billingService(core, authenticatorFor(identity, 'rating')),
    hourlyPrice: (ids) => hourlyPrice(core, ids),
    doubtfulPriceBooks: (signal) => invalidPriceBooks(core, signal),
  };
}
