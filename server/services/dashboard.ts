/** The dashboard's listener. */
import { addressOf } from '../ports.ts';
import { dashboardOf } from '../roles/dashboard.ts';
import { endpointsAt } from '../roles/endpoints.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'dashboard'> = async (parts) => {
  const { controller, data, folder, place, salt, context } = parts;
  // Nobody follows before the dashboard listens.
  let hearStored = (_account: string): void => {};
  return {
    provides: { stored: (account) => hearStored(account) },
    listen: {
      afterApi: async (opened) => {
        const dashboard = await dashboardOf(controller, context, {
          address: addressOf(place, 'dashboard'),
          salt,
          only: parts.only,
          s3Endpoint: endpointsAt(place, context.settings.api).s3,
          ...(data.tls === undefined ? {} : { tls: data.tls.tls }),
          signOnsPath: folder.path('single-sign-on.yaml'),
          followStores: (hear) => {
            hearStored = hear;
          },
        });
        opened.add(() => dashboard.close());
      },
    },
  };
};
