/** The name and status of an operation. */

import { servers } from '../api/compute.ts';
import { images } from '../api/images.ts';
import { isOperationRunning, type Operation } from '../api/operations.ts';
import { pathOf, stacks } from '../api/stacks.ts';
import { backups } from '../api/volumes/backups.ts';
import { snapshots, volumes } from '../api/volumes/volumes.ts';
import { w } from '../i18n/index.ts';
import { type Collection, type Named, useCollection } from '../live/collection.ts';
import { Name } from './name.tsx';
import { KnownState } from './state.tsx';

interface ResourcePage {
  readonly all: Collection<Named>;
  readonly page: (resource: Named) => string;
}

const named = ({ name }: Named) => new URLSearchParams({ name });

const pages: Readonly<Record<string, ResourcePage>> = {
  server: { all: servers, page: ({ id }) => `/servers/${id}` },
  volume: { all: volumes, page: ({ id }) => `/volumes/${id}` },
  snapshot: { all: snapshots, page: (one) => `/volumes?${named(one)}` },
  backup: { all: backups, page: (one) => `/volumes?${named(one)}` },
  image: { all: images, page: (one) => `/images?${named(one)}` },
  stack: { all: stacks, page: pathOf },
};

export function OperationName({ of }: { readonly of: Operation }) {
  const page = pages[of.resource_type ?? ''];
  return (
    <>
      {w.workflows[of.workflow] ?? of.workflow}{' '}
      {page !== undefined && <NameIn {...page} id={of.resource_id} />}
    </>
  );
}

/** A deleted resource is known only by its ID. */
function NameIn({ all, page, id }: ResourcePage & { readonly id: string | null }) {
  const found = useCollection(all)?.find((one) => one.id === id);
  return found === undefined || found.name === '' ? (
    <small class="mono" title={id ?? ''}>
      {id?.slice(0, 8)}
    </small>
  ) : (
    <a href={page(found)}>
      <Name of={found.name} />
    </a>
  );
}

export function OperationState({ of }: { readonly of: Operation }) {
  return (
    <span>
      <KnownState of={of.state} words={w.operationStates} />{' '}
      {isOperationRunning(of) && <small>{w.activity.step(of.step_number, of.step_count)}</small>}
    </span>
  );
}
