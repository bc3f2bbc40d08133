/** The dashboard's listener. */

import { socketsOf } from '#membership/folder/sockets';
import { addressOf } from '#membership/ports';
import { dashboardOf } from '../dashboard.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'dashboard'> = async (parts) => {
  const { controller, data, folder, place, salt, context } = parts;
  // Nobody follows before the dashboard listens.
  let hearStored = (_account: string): void => {};
  return {
    provides: { stored: (account) => hearStored(account) },
    listen: {
      afterApi: async (opened) => {
        // The port is part of the cookie's name, which must not change in a failover.
        const [first = place] = (await parts.member?.members()) ?? [];
        const dashboard = await dashboardOf(controller, context, {
          address: addressOf(first, 'dashboard'),
          socketPath: parts.member && socketsOf(folder).dashboard,
          salt,
          only: parts.only,
          s3Endpoint: data.endpoints.s3,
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
