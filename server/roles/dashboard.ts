/** The dashboard of this cloud: a port of its own before the API of the same process. */
import { createHash } from 'node:crypto';
import { Sealer } from '#cloud/identity';
import { type Address, type ServerTls, systemClock } from '#common';
import type { Only } from '../cloud-types.ts';
import { Bundler } from '../dashboard/bundle.ts';
import { type DashboardDoor, openDoor } from '../dashboard/door.ts';
import { Downloads } from '../dashboard/downloads.ts';
import { Live } from '../dashboard/live.ts';
import { SessionCookies } from '../dashboard/session.ts';
import { followSignOns } from '../dashboard/sign-ons.ts';
import { SingleSignOn } from '../dashboard/single-sign-on.ts';
import type { RoleContext } from './context.ts';
import type { Controller } from './controller.ts';

export interface DashboardOptions {
  readonly address: Address & { readonly host: string; readonly port: number };
  readonly tls?: ServerTls;
  readonly only: Only;
  /** The same in all fronts of the cluster, so that each can open the others' cookies. */
  readonly salt: Buffer;
  /** The file that names other ways to log in. */
  readonly signOnsPath: string;
  /** Calls back for each account in which something was stored. */
  readonly followStores: (hear: (account: string) => void) => void;
}

export function dashboardOf(
  controller: Pick<Controller, 'api' | 'events' | 'authenticate' | 'identity' | 'onAnswered'>,
  { settings, random, log: parent }: RoleContext,
  { address, tls, only, salt, signOnsPath, followStores }: DashboardOptions,
): Promise<DashboardDoor> {
  const log = parent.child({ room: 'dashboard' });
  const key = createHash('sha256').update('pileus dashboard sessions').update(salt).digest();
  const { api, events, authenticate, identity } = controller;
  const live = new Live({ events, authenticate, clock: systemClock, log });
  controller.onAnswered((record) => live.answered(record));
  followStores((account) => live.stored(account));
  const sealing = {
    sealer: new Sealer(key, random),
    clock: systemClock,
    port: address.port,
    isSecure: tls !== undefined,
  };
  const cookies = new SessionCookies({
    ...sealing,
    idleMs: settings.cloud.dashboardIdleMs,
  });
  const secure = tls === undefined ? {} : { tls };
  const downloads = new Downloads(systemClock, random);
  return openDoor({
    address,
    ...secure,
    api,
    authenticate,
    identity,
    cookies,
    live,
    downloads,
    log,
    singleSignOn: new SingleSignOn({
      ...sealing,
      random,
      signOns: followSignOns(signOnsPath, log),
    }),
    only,
    bundler: new Bundler(),
  });
}
