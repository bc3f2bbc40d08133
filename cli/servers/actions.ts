/** What the verbs of `pileus server` do and print. */

import { Failure, isFailure } from '#common/failure';
import { shellWord } from '#common/system/environment';
import type { ImageSummary } from '#core/control/calls/call-results';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { folderOf, type OutputOptions, print } from '../commands/options.ts';
import { printableLine } from '../commands/printable.ts';
import { renderFields, renderTable } from '../commands/table.ts';
import { isConfirmed } from '../confirm.ts';
import { LaidOutFailure } from '../error-lines.ts';
import { runnable } from '../hints.ts';
import { renderMissing } from '../welcome.ts';
import { createServer, type NewServer } from './create-server.ts';
import { adminCredentials, credentialsIn } from './credentials.ts';
import { deleteServer } from './delete-server.ts';
import type { Distribution } from './distributions.ts';
import { distributionSource } from './image-sources.ts';
import { getImage, loginUserOf, uploadImage } from './images.ts';
import {
  act,
  addressOf,
  consoleLog,
  getServer,
  listServers,
  readServer,
  untilStatus,
  volumesOf,
} from './lookups.ts';
import { hasOutsideAccess } from './networking.ts';
import type { Server } from './resources.ts';
import { Session, unless } from './session.ts';
import { runSsh } from './ssh.ts';
import { Task } from './task.ts';

/** Each verb declares the options that it takes. */
export interface VerbOptions extends OutputOptions, NewServer {
  readonly timeout?: number;
  readonly key?: string;
  readonly lines?: number;
  readonly yes?: boolean;
  readonly withVolume?: boolean;
}

type Action = (task: Task, words: readonly string[], options: VerbOptions) => Promise<void>;
const waitMsMax = 900_000;

/** `--data` on the command line overrides a loaded `openrc`, which may be another cloud's. */
export async function openTask(options: VerbOptions, namesFolder: boolean): Promise<Task> {
  const { OS_AUTH_URL, OS_USERNAME, OS_CLOUD } = process.env;
  const credentials =
    !namesFolder && (OS_AUTH_URL || OS_USERNAME || OS_CLOUD)
      ? await credentialsIn(process.env)
      : await adminCredentials(folderOf(options));
  return new Task(await Session.open(credentials), options.timeout ?? waitMsMax);
}

const summaryOf = (server: Server) => ({
  name: server.name,
  status: server.status,
  address: addressOf(server, 'floating') ?? null,
  size: server.flavor.original_name,
  id: server.id,
});

const imageOf = async (api: Session, { image }: Server) =>
  image === '' ? undefined : await unless('missing', getImage(api, image.id));

const userOf = async (api: Session, server: Server) =>
  server.metadata['pileus-user'] ?? loginUserOf(await imageOf(api, server));

async function printServer(api: Session, server: Server, { json }: OutputOptions): Promise<void> {
  const volumes = await volumesOf(api, server);
  const fields = {
    ...summaryOf(server),
    project: api.project.name,
    image: (await imageOf(api, server))?.name ?? null,
    user: await userOf(api, server),
    internal: addressOf(server, 'fixed') ?? null,
    fault: server.fault?.message ?? null,
  };
  const attached = volumes.map(({ id, name, size }) => ({ id, name, size_gib: size }));
  if (json === true) return print({ ...fields, volumes: attached });
  const texts = Object.entries(fields).map(([name, value]) => [name, value ?? undefined]);
  const names = volumes.map(({ id, name, size }) => `${name || id} (${size} GiB)`).join(', ');
  print(renderFields({ ...Object.fromEntries(texts), volumes: names || undefined }));
}

/** A new cloud installs QEMU and builds its image after `up`, which only its folder tells. */
async function untilPrepared(task: Task, folder: DataFolder, image: string): Promise<void> {
  const info = await call(folder, 'info').catch((error: unknown) => {
    // A tenant usually has no access to the folder.
    if (!isFailure(error)) throw error;
  });
  if (info?.endpoints.identity !== task.api.credentials.identityUrl || info.only === 'storage')
    return;
  await task.until('the cloud to install QEMU and build its image', async () => {
    const { missingRequirements } = await call(folder, 'status');
    const needed = missingRequirements.filter(
      ({ what }) => !what.startsWith('image ') || what === `image ${image}`,
    );
    // Another host may have QEMU.
    const lasting = needed.filter(({ what, coming }) => !coming && what.startsWith('image '));
    if (lasting.length > 0)
      throw new LaidOutFailure('conflict', 'cloud-unprepared', renderMissing(lasting));
    const images = await call(folder, 'image-list');
    const isComing = images.some(({ id, name, reason }) => name === image && id === '' && !reason);
    return !isComing && !needed.some(({ coming }) => coming);
  });
}

const outsideAdvice =
  'Servers cannot reach the internet. An administrator allows that with: pileus settings set network.outsideAccess true';

const power =
  (action: string, status: 'ACTIVE' | 'SHUTOFF'): Action =>
  async (task, [name = ''], { json }) => {
    const server = await getServer(task.api, name);
    if (server.status !== status) await act(task.api, server.id, { [action]: null });
    const now = await untilStatus(task, server.id, status);
    const text = `${printableLine(now.name)} is ${status === 'ACTIVE' ? 'running' : 'stopped'}.`;
    print(json === true ? summaryOf(now) : text);
  };

export const actions = {
  async create(task, [name = ''], options) {
    const { api } = task;
    await untilPrepared(task, folderOf(options), options.image);
    // Said first, because user data that installs packages will fail.
    if (!(await hasOutsideAccess(api))) process.stderr.write(`${runnable(outsideAdvice)}\n`);
    const { id, mounts } = await task.allOrNothing(() => createServer(task, name, options));
    await printServer(api, await readServer(api, id), options);
    if (options.json === true) return;
    print('');
    const mounted = /^\/dev\/vdb (\S+)/m.exec(mounts)?.[1];
    if (options.volume !== undefined)
      print(`The volume is /dev/vdb${mounted ? `, mounted on ${mounted}` : ''}.`);
    print(runnable(`Log in with: pileus server ssh ${/^\w([\w.-]*\w)?$/.test(name) ? name : id}`));
  },
  async ssh(task, [name = '', ...command], options) {
    const server = await getServer(task.api, name);
    const user = options.user ?? (await userOf(task.api, server));
    process.exitCode = await runSsh(task, { server, user, key: options.key }, command);
  },
  async list({ api }, _, { json }) {
    const all = (await listServers(api)).map(summaryOf);
    const headings = ['name', 'status', 'address', 'size', 'id'] as const;
    const rows = all.map((one) => headings.map((heading) => one[heading] ?? '-'));
    print(json === true ? all : renderTable(headings, rows));
  },
  async show({ api }, [name = ''], options) {
    await printServer(api, await getServer(api, name), options);
  },
  start: power('os-start', 'ACTIVE'),
  stop: power('os-stop', 'SHUTOFF'),
  async log({ api }, [name = ''], { lines, json }) {
    const output = await consoleLog(api, (await getServer(api, name)).id, lines);
    print(json === true ? { output } : output.trimEnd());
  },
  async delete(task, [name = ''], { yes, json, withVolume = false }) {
    const server = await getServer(task.api, name);
    const attached = server['os-extended-volumes:volumes_attached'];
    const takesVolume = withVolume || attached.some((one) => one.delete_on_termination);
    const shown = printableLine(shellWord(server.name));
    const what = `server ${shown} with its root disk${takesVolume ? ' and its volume' : ''}`;
    if (yes !== true && !(await isConfirmed(`Delete ${what}?`)))
      throw new Failure(
        'invalid',
        'not-confirmed',
        `Nothing was deleted. To delete ${what}, add --yes`,
      );
    const result = await deleteServer(task, server, withVolume);
    if (json === true) return print({ id: server.id, ...result });
    print(`Deleted server ${shown}.`);
    for (const one of result.kept) print(`Kept ${printableLine(one)}.`);
    if (result.restorable) print(`To bring it back: openstack server restore ${server.id}`);
  },
} satisfies Record<string, Action>;

/** For `pileus image create`. */
export async function importDistribution(
  folder: DataFolder,
  distribution: Distribution,
  options: { name: string; mirror: string | undefined; visibility: string },
): Promise<ImageSummary> {
  const task = new Task(await Session.open(await adminCredentials(folder)), waitMsMax);
  return await task.allOrNothing(async () => {
    const { fields, data } = await distributionSource(task, distribution, options);
    const { name, visibility } = options;
    const source = { fields: { ...fields, visibility }, data };
    const { id, status, size, disk_format } = await uploadImage(task, source);
    return { id, name, status, visibility, size: size ?? 0, format: disk_format ?? '' };
  });
}
