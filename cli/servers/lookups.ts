/** Finds the project's servers, and waits for their changes. */
import { stripVTControlCharacters } from 'node:util';
import Type from 'typebox';
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import { type Server, server, volume } from './resources.ts';
import { fieldOf, type Session, unless } from './session.ts';
import type { Task } from './task.ts';

export const listServers = (api: Session): Promise<Server[]> =>
  api.list('compute/servers/detail', 'servers', server);

export const readServer = (api: Session, id: string): Promise<Server> =>
  api.get(`compute/servers/${id}`, 'server', server);

export const readVolume = (api: Session, id: string) =>
  api.get(`volumev3/volumes/${id}`, 'volume', volume);

export const volumesOf = (api: Session, of: Server) =>
  Promise.all(
    of['os-extended-volumes:volumes_attached'].map(async (attached) => ({
      ...(await readVolume(api, attached.id)),
      ...attached,
    })),
  );

export async function getServer(api: Session, idOrName: string): Promise<Server> {
  const describe = ({ status, created }: Server) => `${status}, created ${created}`;
  const found = findOnlyMatch(await listServers(api), { kind: 'server', idOrName, describe });
  if (found !== undefined) return found;
  const message = `Project ${api.project.name} has no server ${idOrName}. See pileus server list`;
  throw new Failure('missing', 'server-not-found', message);
}

export const addressOf = ({ addresses }: Server, type: 'fixed' | 'floating'): string | undefined =>
  Object.values(addresses)
    .flat()
    .find((one) => one['OS-EXT-IPS:type'] === type)?.addr;

export const act = (api: Session, id: string, action: object): Promise<unknown> =>
  api.send('POST', `compute/servers/${id}/action`, action);

export async function consoleLog(api: Session, id: string, length?: number): Promise<string> {
  const reply = await act(api, id, { 'os-getConsoleOutput': { length } });
  return stripVTControlCharacters(fieldOf(reply, 'output', Type.String())).replaceAll('\r', '');
}

/** False during an operation. Fails if the operation has ended in another status. */
export function hasStatus(now: Server, status: string): boolean {
  if (now['OS-EXT-STS:task_state'] !== null || now.status === 'BUILD') return false;
  if (now.status === status) return true;
  const why = now.fault?.message ?? `it should be ${status}`;
  throw new Failure('conflict', 'server-failed', `Server ${now.name} is ${now.status}: ${why}`);
}

export const untilStatus = (task: Task, id: string, status: 'ACTIVE' | 'SHUTOFF') =>
  task.until(`the server to ${status === 'ACTIVE' ? 'start' : 'stop'}`, async () => {
    const now = await readServer(task.api, id);
    return hasStatus(now, status) && now;
  });

export const untilDeleted = (task: Task, id: string) =>
  task.until('the deletion of the server', async () => {
    const now = await unless('missing', readServer(task.api, id));
    if (now === undefined || now.status === 'DELETED') return 'deleted';
    if (now['OS-EXT-STS:task_state'] !== null) return undefined;
    if (now.status === 'SOFT_DELETED') return 'restorable';
    const message = `Server ${now.name} was not deleted: ${now.fault?.message ?? now.status}`;
    throw new Failure('conflict', 'server-failed', message);
  });
