/** The billing service (CloudKitty). */
import { openBilling } from '../metering/billing.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'rating'> = async ({ core, context, opened }) => {
  const billing = openBilling(core, context, opened);
  return {
    provides: billing,
    apis: { '/rating': billing.service },
    doubtful: { 'price books': billing.doubtfulPriceBooks },
  };
};
