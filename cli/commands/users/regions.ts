/** Joined regions share their users, but each region stores its own exports and links. */
import { Failure, isFailure } from '#common/failure';
import { refuseUnconfirmed } from '#core/control/calls/confirm-regions';
import type { CredentialView } from '#core/control/calls/credential-call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';

type Views = readonly CredentialView[];

export interface Gathered {
  readonly views: Views;
  /** The regions that did not answer, with the cause. */
  readonly silent: ReadonlyMap<string, string>;
}

export interface HandOver {
  readonly name: string;
  readonly to: string | undefined;
  readonly ids?: string[] | undefined;
}

/** A cloud of the previous release lacks these calls. */
export const unlessUnknown = <T>(answer: Promise<readonly T[]>): Promise<readonly T[]> =>
  answer.catch((error: unknown) =>
    isFailure(error) && error.code === 'no-such-call' ? [] : Promise.reject(error),
  );

export const confirmRegions = async (folder: DataFolder): Promise<void> =>
  refuseUnconfirmed(await unlessUnknown(call(folder, 'region-behind-list', {})));

/** What the user holds in the other regions. */
export async function listElsewhere(folder: DataFolder, user: string): Promise<Gathered> {
  const peers = await peersOf(folder);
  const isShared = peers.length > 0 && (await call(folder, 'user-show', { name: user })).iam;
  return await gather(isShared ? [] : peers, (region) =>
    call(folder, 'credential-peer-list', { region, user }),
  );
}

/** Moves what each region that answers has. A second run moves the rest. */
export async function handOverEverywhere(
  folder: DataFolder,
  { ids, ...users }: HandOver,
): Promise<Gathered> {
  const peers = await peersOf(folder);
  const handOverHere = (ids: string[] | undefined) =>
    call(folder, 'credential-hand-over', { ...users, ids });
  if (peers.length === 0) return { views: await handOverHere(ids), silent: new Map() };
  // The new holder may just have been created.
  await call(folder, 'region-behind-list', {});
  const own = ids && (await call(folder, 'credential-list', { user: users.name }));
  const here = await handOverHere(ids?.filter((id) => own?.some((one) => one.id === id)));
  const there = await gather(peers, (region) =>
    call(folder, 'credential-peer-hand-over', { ...users, region, ids }),
  );
  const views = [...here, ...there.views];
  // This region refuses the IDs that no region has.
  const unknown = ids?.filter((id) => !views.some((one) => one.id === id));
  if (unknown?.length && there.silent.size === 0) await handOverHere(unknown);
  return { ...there, views };
}

export const causesOf = ({ silent }: Gathered): string[] =>
  [...silent].map(([region, cause]) => `Region ${region} did not answer: ${cause}`);

/** `consequence` says what is missing, and names the remedy. */
export function refuseIncomplete(causes: readonly string[], consequence: string): void {
  if (causes.length > 0)
    throw new Failure('busy', 'region-behind', [...causes, consequence].join('. '));
}

export const withoutRemedy = ({ message }: Failure): string => message.replace(/\.( .*)?$/s, '');

const peersOf = async (folder: DataFolder): Promise<string[]> =>
  (await call(folder, 'region-status', {})).flatMap(({ name, state }) =>
    state === 'local' ? [] : name,
  );

async function gather(
  regions: readonly string[],
  ask: (region: string) => Promise<Views>,
): Promise<Gathered> {
  const views: CredentialView[] = [];
  const silent = new Map<string, string>();
  for (const region of regions)
    try {
      views.push(...(await ask(region)));
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug' || error.kind === 'conflict') throw error;
      silent.set(region, withoutRemedy(error));
    }
  return { views, silent };
}
