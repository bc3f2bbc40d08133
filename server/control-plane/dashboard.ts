/** Opens the dashboard's listener, which calls the API within this process. */

import type { IncomingMessage } from 'node:http';
import { type Address, clientOf, originOf, type ServerTls } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import { absoluteCommandName } from '#common/system/environment';
import { trustedProxiesOf } from '#core/api/settings';
import { Bundler } from '#core/dashboard/bundle';
import { Downloads } from '#core/dashboard/downloads';
import { type DashboardListener, listenDashboard } from '#core/dashboard/listener';
import type { LiveUpdates } from '#core/dashboard/live';
import { SessionCookies, sessionCipher } from '#core/dashboard/session';
import { followSignOns } from '#core/dashboard/sign-ons';
import { SingleSignOn } from '#core/dashboard/single-sign-on';
import type { ApiServer } from '#core/identity';
import type { ServiceSet } from '#membership/endpoints';
import { isWildcard } from '#membership/ports';
import { versionText } from '#membership/version';
import type { ServerContext } from '../process/context.ts';
import type { ControlCore } from './core.ts';

export interface DashboardOptions {
  readonly address: Address & { readonly host: string; readonly port: number };
  readonly socketPath?: string | undefined;
  readonly tls?: ServerTls;
  readonly only: ServiceSet;
  readonly s3Endpoint: string;
  readonly sftpEndpoint: string | undefined;
  /** The keys are the same on all API nodes, so that each can decrypt the others' cookies. */
  readonly masterKeys: MasterSecret;
  readonly signOnsPath: string;
  readonly api: ApiServer;
  readonly live: LiveUpdates;
}

export function openDashboard(
  { authenticate, identity }: Pick<ControlCore, 'authenticate' | 'identity'>,
  { clock, settings, random, log, net }: ServerContext,
  {
    address,
    socketPath,
    tls,
    only,
    s3Endpoint,
    sftpEndpoint,
    masterKeys,
    signOnsPath,
    api,
    live,
  }: DashboardOptions,
): Promise<DashboardListener> {
  const publicUrl = URL.parse(settings.api.publicDashboardUrl);
  // A browser that connects directly, as through an SSH tunnel, keeps its own origin.
  const dashboardOrigin = (request: IncomingMessage): string => {
    const own = originOf(request);
    if (publicUrl === null) return own;
    const isPublic =
      [publicUrl.host, publicUrl.hostname].includes(request.headers.host ?? '') ||
      clientOf(request).remoteAddress !== request.socket.remoteAddress;
    return isPublic ? publicUrl.origin : own;
  };
  const sealing = {
    sealer: sessionCipher(masterKeys, random),
    clock,
    // API nodes behind one load balancer must agree on the names of cookies.
    port: publicUrl === null ? address.port : Number(publicUrl.port),
  };
  const cookies = new SessionCookies({
    ...sealing,
    isSecure: (request) => dashboardOrigin(request).startsWith('https:'),
    idleMs: settings.cloud.dashboardIdleMs,
  });
  const secure = tls === undefined ? {} : { tls };
  // No browser resolves the name of a Kubernetes Service.
  const publicHost = settings.api.publicHost.replace(/^[^.]+\.[^.]+\.svc\..*/, '');
  const isStated = (own: string) => `${own}${settings.api.publicUrl}${publicHost}` !== '';
  const downloads = new Downloads(clock, random);
  return listenDashboard({
    address,
    socketPath,
    net,
    ...secure,
    proxies: trustedProxiesOf(settings.api),
    originOf: dashboardOrigin,
    api,
    authenticate,
    identity,
    cookies,
    live,
    downloads,
    clock,
    log,
    singleSignOn: new SingleSignOn({
      ...sealing,
      random,
      identity,
      signOns: followSignOns(signOnsPath, log),
    }),
    only,
    objectRoles: [...settings.swift.operatorRoles, ...settings.swift.resellerRoles],
    version: versionText,
    command: absoluteCommandName,
    addresses: {
      s3: { endpoint: s3Endpoint, region: settings.s3.region || 'us-east-1' },
      sftp: sftpEndpoint,
      dashboard: { isWildcard: isWildcard(address.host), port: address.port },
      isStated: {
        s3: isStated(settings.api.publicS3Url),
        swift: isStated(settings.api.publicSwiftUrl),
      },
    },
    bundler: new Bundler(),
  });
}
