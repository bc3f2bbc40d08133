/**
 * The endpoints and the administrator's credentials as a member shows them, in `up`, `openrc` and
 * `clouds.yaml`. They need no controller.
 */

import { isFailure } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { AdminCredentials } from '#core/identity';
import type { Endpoints, ServiceSet } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { ControllerClient } from '#membership/members/controller/controller-client';
import type { MemberCore } from '#membership/members/member-core';
import type { SharedState } from '#membership/members/member-interfaces';
import { findSharedAddress } from '#membership/members/shared-address';
import { clientCa } from '#membership/tls/public-tls';
import { writeClientFiles } from '../interfaces/client-files.ts';
import { endpointsAt, publishedEndpoints } from '../interfaces/endpoints.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';

export interface AccessParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  readonly folder: DataFolder;
  readonly context: ServerContext;
  readonly shared: SharedState;
  readonly only: ServiceSet;
  readonly pid: number;
  /** The CA of the public listeners, if it is the cluster's. */
  readonly authority: string | undefined;
}

type Credentials = Pick<CloudInfo, 'admin' | 's3'>;

export class MemberAccess {
  private readonly parts: AccessParts;
  private writtenFor: string | undefined;

  constructor(parts: AccessParts) {
    this.parts = parts;
  }

  endpoints(): Endpoints {
    const { core, context, shared } = this.parts;
    const { api } = context.settings;
    return endpointsAt(core.mesh.self, {
      ...api,
      publicHost: findSharedAddress(shared) ?? api.publicHost,
    });
  }

  /** Also brings the files for clients up to date. */
  async info(): Promise<CloudInfo> {
    const { core, folder, context, only, pid, authority } = this.parts;
    const { admin, s3 } = (await this.inForce()) ?? this.stored();
    const endpoints = publishedEndpoints(this.endpoints(), only);
    const ca = clientCa(folder, context.settings.api, authority);
    const info = { endpoints, only, data: folder.root, pid, ...ca, admin, s3 };
    // A running control plane keeps these files current.
    if (!core.record.isLeading) writeClientFiles(folder, info, context.settings.s3.region);
    return info;
  }

  /** Rewrites the files after a change of the address or the password. */
  async follow(): Promise<void> {
    const { core, shared } = this.parts;
    const source = [
      findSharedAddress(shared),
      core.record.value.files['secrets/admin.json'],
    ].join();
    if (source !== this.writtenFor) await this.info();
    this.writtenFor = source;
  }

  /** The controller leaves out what was replaced through the API. */
  private async inForce(): Promise<Credentials | undefined> {
    try {
      const control = await this.parts.controller.of<ControlPlane>('control-plane', 'listening', 0);
      return (await control.call('info', {}, () => undefined)) as CloudInfo;
    } catch (error) {
      if (isFailure(error, 'busy') || isFailure(error, 'unreachable')) return undefined;
      throw error;
    }
  }

  private stored(): Credentials {
    const text = this.parts.folder.files.readFileSync(
      this.parts.folder.path('secrets', 'admin.json'),
      'utf8',
    );
    const { username, password, project, domain, ...key }: AdminCredentials = JSON.parse(text);
    const s3 = { access_key: key.accessKey, secret_key: key.secretKey };
    return { admin: { username, password, project, domain }, s3 };
  }
}
