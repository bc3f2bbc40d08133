/** The session: user, project and permissions. */

import { signal } from '@preact/signals';
import { sleep } from '../backoff.ts';
import { w } from '../i18n/index.ts';
import type { Named } from '../live/collection.ts';
import { call, isLocked, Problem, requestsSettled, unless } from './http.ts';

/**
 * A kind of work that a role may be denied. The server derives the abilities from its policy rules.
 */
export type Ability =
  | 'buckets'
  | 'volumes'
  | 'servers'
  | 'server-logs'
  | 'images'
  | 'stacks'
  | 'networks'
  | 'balancers'
  | 'secrets'
  | 'alarms'
  | 'budgets'
  | 'operations';

/** `nothing` is for what only reads, or changes only the user's own account. */
export type Need = Ability | 'nothing';

export interface Session {
  readonly user: Named;
  readonly project: Named | null;
  /** The control API's policy rules that the user passes. */
  readonly may: readonly string[];
  readonly denied?: readonly Need[];
  readonly projects: readonly Named[];
  readonly only: 'all' | 'storage';
  /** With the commit, as `pileus --version` prints it. */
  readonly version: string;
  /** For operators: the shell word that calls `pileus` on the server. */
  readonly command?: string;
  readonly roles: readonly string[];
  /** The catalog's S3 endpoint has a path, which clients such as restic cannot use. */
  /** The endpoint, while SFTP is on. */
  readonly sftp?: string;
  readonly s3: { readonly endpoint: string; readonly region: string; readonly isGuessed?: boolean };
  /** Replaces Swift's `/v1/` in links, if only the dashboard's own address is known to work. */
  readonly sharedUrl?: string;
}

/** Undefined while loading; null when logged out. */
export const currentSession = signal<Session | null | undefined>(undefined);

/** The session's project or user ID. Throws after log-out, which stops pending work. */
export function sessionIdOf(what: 'project' | 'user'): string {
  const id = currentSession.value?.[what]?.id;
  if (id === undefined) throw new Problem(w.log.first, { status: 401, code: 'not-logged-in' });
  return id;
}

export const isOperator = (): boolean => currentSession.value?.may.includes('cloud:get') === true;

export const may = (need: Need): boolean => !currentSession.value?.denied?.includes(need);

export const isStorageOnly = (): boolean => currentSession.value?.only === 'storage';

/** For lists that storage pages also read. They are empty in a storage-only cloud. */
export const unlessStorageOnly =
  <T>(load: () => Promise<readonly T[]>) =>
  async (): Promise<readonly T[]> =>
    isStorageOnly() ? [] : await load();

const remembered = 'project';
/** A change of this item tells the other windows. */
const loggedOut = 'logged-out';

/** All windows share one session. After single sign-on, returns to the last project. */
async function loadSession(): Promise<Session | null> {
  const session = await call<Session | null>('/session');
  const last = localStorage.getItem(remembered);
  const isThere = session?.project?.id === last || !session?.projects.some(({ id }) => id === last);
  return isThere
    ? session
    : call<Session>('/session', { method: 'PUT', body: { project_id: last } });
}

/** Why the session cannot be read: the cluster has no controller. */
export const outage = signal<string | undefined>(undefined);
const outageRetryMs = 2_000;

export async function findSession(): Promise<void> {
  for (;;) {
    try {
      currentSession.value = await loadSession();
      return;
    } catch (error) {
      if (!(error instanceof Problem) || ![502, 503].includes(error.status)) throw error;
      outage.value = error.message;
      await sleep(outageRetryMs);
    } finally {
      if (currentSession.value !== undefined) outage.value = undefined;
    }
  }
}

/** Another window has logged out or switched projects, so this page's data must go. */
addEventListener('storage', ({ key, newValue }) => {
  const { id } = currentSession.value?.project ?? {};
  if (key === remembered && id !== undefined && newValue !== id) location.assign('/');
  if (key === loggedOut && currentSession.value) leave();
});

/** The user may have logged in again in another window. */
addEventListener('focus', () => {
  if (!isLocked.value) return;
  loadSession()
    .then((session) => {
      if (session !== null) enter(session);
    })
    // The page stays locked, and retries on the next focus.
    .catch(() => undefined);
});

/** Locks the page if the session has ended. A websocket is not told why it was closed. */
export function checkSession(): void {
  const asked = currentSession.value;
  call<Session | null>('/session')
    .then((session) => {
      if (session === null && asked && currentSession.value === asked) isLocked.value = true;
    })
    // The cloud is unreachable, and the next attempt to connect asks again.
    .catch(() => undefined);
}

export interface Credentials {
  readonly username: string;
  readonly password: string;
  readonly domain?: string;
  readonly passcode?: string;
}

export async function logIn(credentials: Credentials): Promise<void> {
  const project_id =
    currentSession.value?.project?.id ?? localStorage.getItem(remembered) ?? undefined;
  const body = { ...credentials, ...(project_id === undefined ? {} : { project_id }) };
  enter(await call<Session>('/session', { method: 'POST', body }));
}

export interface SignOn {
  readonly name: string;
  readonly title: string;
}

export const signOns = (): Promise<readonly SignOn[]> => call('/sign-on');

export async function changeProject(project_id: string): Promise<void> {
  enter(await call<Session>('/session', { method: 'PUT', body: { project_id } }));
  // A reload drops the other project's data.
  location.assign('/');
}

/** If the log-out fails, the session and its pages remain. */
export async function logOut(): Promise<void> {
  const session = currentSession.value;
  // Unmounts the pages first, so that no page sends a request with the revoked token.
  currentSession.value = undefined;
  await requestsSettled();
  try {
    await unless(401, call('/session', { method: 'DELETE' }));
  } catch (error) {
    currentSession.value = session;
    throw error;
  }
  localStorage.setItem(loggedOut, String(Date.now()));
  leave();
}

/** Only a reload drops all that the pages have loaded, such as secret keys. */
function leave(): void {
  currentSession.value = undefined;
  location.replace('/');
}

function enter(session: Session): void {
  if (session.project !== null) localStorage.setItem(remembered, session.project.id);
  const former = currentSession.value?.user.id ?? session.user.id;
  if (former === session.user.id) {
    currentSession.value = session;
    isLocked.value = false;
  } else leave();
}
