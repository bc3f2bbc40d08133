/** Targets for accounts and containers. Each finds and authorizes what a handler works on. */

import { isFailure } from '#common';
import {
  type Container,
  type ContainerChange,
  type CreateContainer,
  privateObjects,
  syncToField,
} from '#objects';
import { openContainer } from '../containers/open-container.ts';
import { page, RenderedFailure, refusal } from '../refusal.ts';
import type { ContainerRequest, SwiftRequest, SwiftServices } from '../swift-request.ts';
import { Authorizer } from './authorizer.ts';

export type Target<R extends SwiftRequest, T> = (
  authorizer: Authorizer<R>,
  services: SwiftServices,
) => Promise<T>;

export const onAccount: Target<SwiftRequest, void> = async (authorizer) =>
  authorizer.authorize(undefined);

/** As in Swift, an owner learns that accounts cannot be created, instead of being refused. */
export const onNewAccount: Target<SwiftRequest, void> = async (authorizer, { swift }) => {
  if (swift.accountManagement) return authorizer.authorize(undefined);
  new Authorizer(authorizer.request, 'PostAccount').authorize(undefined);
  const reply = page(405, { Allow: 'GET, HEAD, POST, OPTIONS' });
  throw new RenderedFailure(refusal('forbidden'), reply);
};

/** The container, for an action on it or on the request's object. */
export const onContainer: Target<ContainerRequest, Container> = async (authorizer, services) => {
  const { request } = authorizer;
  const { account, container: name } = request.path;
  const container = await openContainer(request, services, account, name);
  authorizer.authorize(container);
  return container;
};

/** A container that may not exist. Its policy is applied to the row that a change replaces. */
export interface Settings {
  create(settings: Omit<CreateContainer, 'account' | 'name'>): Promise<Created>;
  /** `change` may run again. Fails `container-missing`. */
  change(change: (present: Container) => ContainerChange): Promise<void>;
}

interface Created {
  readonly container: Container;
  readonly created: boolean;
}

export const onSettings: Target<ContainerRequest, Settings> = async (authorizer, { objects }) => {
  const { account, container: name } = authorizer.request.path;
  authorizer.authorize(undefined);
  return {
    create: (settings) =>
      objects.containers.create({
        ...settings,
        system: { ...privateObjects, ...settings.system },
        account,
        name,
      }),
    change: async (change) => {
      await objects.containers.update(await objects.containers.open(account, name), (present) => {
        new Authorizer(authorizer.request, 'PostContainer').authorize(present);
        const next = change(present);
        const target = next.system?.[syncToField];
        if (target !== undefined && target !== present.system[syncToField])
          authorizer.authorizeOther('s3:GetObject', present, { key: '', isPrefix: true });
        return next;
      });
    },
  };
};

export interface Deletion {
  /** Undefined if the container cannot be opened. It may still have a deletion to finish. */
  readonly container: Container | undefined;
  remove(): Promise<void>;
}

export const onDeletion: Target<ContainerRequest, Deletion> = async (authorizer, { objects }) => {
  const { account, container: name } = authorizer.request.path;
  authorizer.authorize(undefined);
  const container = await objects.containers.open(account, name).catch((error: unknown) => {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  });
  if (container !== undefined) authorizer.authorize(container);
  return { container, remove: () => objects.containers.delete(account, name) };
};
