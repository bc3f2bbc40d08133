/** The routes that managed volumes and snapshots share. */
import type { TSchema } from 'typebox';
import type { ApiReply, Route } from '#core/api';
import {
  type BodyOf,
  listingRoutes,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import { type Manageable, manageableView } from './manageable.ts';

export interface ManageableKind<S extends TSchema> {
  readonly plural: 'volumes' | 'snapshots';
  /** The extension's path, which remains beside the path that microversion 3.8 added. */
  readonly olderPath: string;
  readonly policies: { readonly list: string; readonly manage: string };
  readonly body: S;
  list(request: Request): Promise<readonly Manageable[]>;
  manage(request: Request<BodyOf<S>>): Promise<ApiReply>;
}

export function manageableRoutes<const S extends TSchema>(
  core: VolumeCore,
  kind: ManageableKind<S>,
): Route<VolumeCaller>[] {
  const { policies, body, manage } = kind;
  const listed = (full: boolean) => async (request: Request) => ({
    body: {
      [`manageable-${kind.plural}`]: manageableView(core, request, await kind.list(request), full),
    },
  });
  const at = (path: string, versions: { readonly versions?: { readonly from: string } }) => [
    ...listingRoutes(path, { policy: policies.list, ...versions }, listed),
    ...scoped.post(path, {
      policy: policies.manage,
      ...versions,
      body,
      handle: manage,
    }),
  ];
  return [
    ...at(`/manageable_${kind.plural}`, { versions: { from: '3.8' } }),
    ...at(kind.olderPath, {}),
  ];
}
