/**
 * A write uses the container's settings at commit time: a long upload may have started before versioning was enabled.
 *
 * A process relies on a container's row for `believedMs` after requesting it, and issues no row version based on it later. `change-container.ts` and
 * `delete-container.ts` wait longer than that. A write that finishes later rereads the container before it is acknowledged.
 */

import type { Version } from '#wire';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { isStarting, versioningField } from '../versions/versioning.ts';
import type { Asked } from './container-cache.ts';
import type { Container } from './container-service.ts';

/** The same in every process there is or will be: part of the protocol, not a setting. */
export const believedMs = 1_500;
const triesMax = 20;

export interface PresentContainer {
  readonly container: Container;
  /** False when the container may have changed since: then the write is decided again. */
  readonly isPresent: () => boolean;
  /** Reads the container again. If it is unchanged it is present for another `believedMs`; otherwise the write is decided again. */
  readonly renew: () => Promise<void>;
}

/** Ends an attempt to write; never seen outside. */
class ContainerChanged extends Error {}

/** For who meets what cannot be there by what is known of the container, or finds it changed. */
export function containerChanged(): Error {
  return new ContainerChanged("The container's settings changed. Retry the request");
}

export async function byPresentContainer<T>(
  context: ObjectContext,
  { container, name }: { readonly container: Container; readonly name: string },
  write: (present: PresentContainer) => Promise<T>,
): Promise<T> {
  for (let tries = 1; tries <= triesMax; tries++)
    try {
      const found = await find(context, container, tries === 1);
      const written = await write(found);
      if (!context.sole.isActive && !found.isPresent()) await find(context, container, false);
      return written;
    } catch (error) {
      if (!(error instanceof ContainerChanged)) throw error;
    }
  const message = "The container's settings kept changing during the write. Retry the request";
  throw objectFailure('version-contended', message, {
    facts: { container: container.name, object: name },
  });
}

async function find(
  context: ObjectContext,
  wanted: Container,
  mayRemember: boolean,
): Promise<PresentContainer> {
  const { cache } = context;
  const known = mayRemember ? cache.entryOf(wanted.account, wanted.name, believedMs) : undefined;
  if (known !== undefined && known.container.id === wanted.id && !isStarting(known.container))
    return present(context, known.container, known.asked);
  const asked = cache.ask();
  const row = await context.tables.get(containerRef(wanted.account, wanted.name));
  const container = row && decodeContainer(wanted.account, row);
  if (row === undefined || container?.id !== wanted.id) throw deletedMeanwhile(wanted);
  if (isDeleting(row)) await setMark(context, container, false);
  return present(context, container, asked);
}

/** Says in its row whether the container is being deleted. */
export async function setMark(
  context: ObjectContext,
  wanted: Container,
  deleting: boolean,
): Promise<{ readonly container: Container; readonly version: Version | undefined }> {
  const { account, name } = wanted;
  let container = wanted;
  const { version } = await context.tables.update(containerRef(account, name), (row) => {
    if (row === undefined) throw deletedMeanwhile(wanted);
    container = decodeContainer(account, row);
    if (container.id !== wanted.id) throw deletedMeanwhile(wanted);
    return isDeleting(row) === deleting ? 'keep' : encodeContainer(container, deleting);
  });
  return { container, version };
}

function deletedMeanwhile({ name }: Container): Error {
  const message = 'The container was deleted during the write. Create it again';
  return objectFailure('container-missing', message, { facts: { container: name } });
}

function present(context: ObjectContext, container: Container, asked: Asked): PresentContainer {
  const { cache, sole } = context;
  let renewed: PresentContainer | undefined;
  return {
    container,
    isPresent: () =>
      renewed?.isPresent() ??
      (!cache.hasChanged(container, asked) && (sole.isActive || cache.ageMs(asked) <= believedMs)),
    renew: async () => {
      const now = await find(context, container, false);
      const isSame =
        now.container.modifiedUs === container.modifiedUs &&
        now.container.system[versioningField] === container.system[versioningField];
      if (!isSame) throw containerChanged();
      renewed = now;
    },
  };
}
