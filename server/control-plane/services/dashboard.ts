/** The dashboard's listener. */

import { LiveUpdates } from '#core/dashboard/live';
import { secretFilePath } from '#membership/folder/secret-files';
import { socketsOf } from '#membership/folder/sockets';
import { movedAddressOf } from '#membership/ports';
import { openDashboard } from '../dashboard.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'dashboard'> = async (parts) => {
  const { core, data, folder, baseAddress, masterKeys, context } = parts;
  const { events, authenticate } = core;
  const log = context.log.child({ room: 'dashboard' });
  const live = new LiveUpdates({ events, authenticate, clock: context.clock, log });
  core.onAnswered((record) => live.answered(record));
  return {
    provides: { stored: (account) => live.stored(account) },
    listen: {
      afterApi: async (opened, api) => {
        if (!context.settings.api.dashboard) return;
        // The port is part of the cookie's name, which must not change in a failover.
        const [first = baseAddress] = (await parts.member?.members()) ?? [];
        const dashboard = await openDashboard(
          core,
          { ...context, log },
          {
            address: movedAddressOf(first, 'dashboard', context.settings.api),
            socketPath: parts.member && socketsOf(folder).dashboard,
            masterKeys,
            only: parts.only,
            s3Endpoint: data.endpoints.s3,
            sftpEndpoint: data.endpoints.sftp,
            ...(data.tls === undefined ? {} : { tls: data.tls.tls }),
            signOnsPath: secretFilePath(folder, context.settings, 'single-sign-on.yaml'),
            api,
            live,
          },
        );
        opened.defer(() => dashboard.close());
      },
    },
  };
};
