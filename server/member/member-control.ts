/** `ControlPlane` on a member: its calls go to the controller's control plane. */

import { Failure, isFailure, joinStreams } from '#common';
import type { ControllerClient } from '#membership/members/controller/controller-client';
import { type Login, LoginCache, type LoginParts } from '#membership/members/identity/login-cache';
import type { MemberCore } from '#membership/members/member-core';
import { batchAccountChanges } from '../interfaces/account-changes.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';

const service = 'control-plane';

export function memberControl(
  core: MemberCore,
  controller: ControllerClient,
  { local, ...forLogins }: { readonly local: ControlPlane } & Pick<LoginParts, 'key' | 'identity'>,
): ControlPlane {
  const { mesh, record, identity } = core;
  mesh.offer<ControlPlane>(service, local);
  const now = () => controller.of<ControlPlane>(service, 'opened', 0);
  const soon = () => controller.of<ControlPlane>(service, 'opened');
  const held = Object.keys(local).map((method) => [
    method,
    async (...args: unknown[]) => Reflect.get(await soon(), method)(...args),
  ]);
  const logins = shareLogins(core, { ...forLogins, now, soon });
  let serviceProject: string | undefined;
  return {
    // Unless listed below, a call waits for a controller.
    ...(Object.fromEntries(held) as ControlPlane),
    logIn: (user, password) => logins.logIn(user, password),
    metrics: local.metrics,
    serviceProject: async () => (serviceProject ??= await (await soon()).serviceProject()),
    validateLentToken: async (token) => (await now()).validateLentToken(token),
    publishIdentity: async (how) => {
      if (record.isLeading) await local.publishIdentity(how);
      else if (how === 'repair') await identity.repair();
    },
    findVolumeKey: async (keyId) => {
      try {
        return await (await now()).findVolumeKey(keyId);
      } catch (cause) {
        if (!isFailure(cause, 'unreachable')) throw cause;
        // As `busy`, the gateway uses the key's copy in the storage.
        throw new Failure('busy', 'services-starting', `The ${controller.problem()}`, { cause });
      }
    },
    stored: batchAccountChanges(core.clock, (accounts) => {
      if (core.controller === undefined) return;
      for (const account of accounts)
        mesh.of<ControlPlane>(core.controller, service).stored(account);
    }),
    takeHost: (connection, socket) => {
      if (record.isLeading) return local.takeHost(connection, socket);
      controller.connect(record.state.committed.controller, 'hosts').then(
        (inner) => {
          inner.write(`${JSON.stringify(connection)}\n`);
          joinStreams(socket, inner);
        },
        // The host reconnects.
        () => socket.destroy(),
      );
    },
  };
}

interface LoginCalls {
  remember(logins: readonly Login[]): Promise<void>;
}

/** A member that joins or returns gets the controller's cached logins. */
function shareLogins({ mesh, record }: MemberCore, parts: Omit<LoginParts, 'broadcast'>) {
  const broadcast = (received: readonly Login[]) =>
    void mesh.gather('logins', (peer: LoginCalls) => peer.remember(received));
  const logins = new LoginCache({ ...parts, broadcast: (login) => broadcast([login]) });
  mesh.offer<LoginCalls>('logins', {
    remember: async (received) => {
      for (const login of received) logins.remember(login);
    },
  });
  mesh.follow(() => {
    if (record.isLeading) broadcast(logins.all());
  });
  return logins;
}
