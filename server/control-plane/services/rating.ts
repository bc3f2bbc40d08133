/** The billing service (CloudKitty). */
import { openBilling } from '../metering/billing.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'rating'> = async ({ controller, context, opened }) => {
  const billing = openBilling(controller, context, opened);
  return {
    provides: billing,
    apis: { '/rating': billing.service },
    doubtful: { 'price books': billing.doubtfulPriceBooks },
  };
};
